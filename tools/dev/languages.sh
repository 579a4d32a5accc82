# shellcheck shell=bash
# Provides the toolchains of the Go, Python and TypeScript SDKs. Whatever Debian lacks is installed under build.

go_prefix=$PWD/build/go
node_prefix=$PWD/build/node
python_venv=$PWD/build/clients/venv

# Puts a Go in PATH that can build participant-sdk/go. Debian 12's is too old, so the fallback is conda-forge's.
need_go() {
  local minimum
  minimum=$(sed -n 's/^go //p' participant-sdk/go/go.mod)
  export GOTOOLCHAIN=local
  need_packages_of go
  has_go "$minimum" && return
  need_conda_environment "$go_prefix" "go-nocgo>=$minimum"
  PATH=$go_prefix/bin:$PATH
  # The race detector needs cgo. This package turns cgo off, and its default compiler is conda-forge's.
  GOENV=$(go env GOROOT)/go.env go env -w CGO_ENABLED=1 CC=gcc CXX=g++
}

has_go() { # MINIMUM_VERSION
  local version
  version=$(go env GOVERSION 2>/dev/null) && printf '%s\n' "go$1" "$version" | sort --version-sort --check=quiet
}

# Installs participant-sdk/python in $python_venv. The installation is editable, so only changed metadata repeats it.
need_python_sdk() { # [EXTRA...]
  local sdk=$PWD/participant-sdk/python extras
  extras=$(IFS=, && echo "$*")
  need_python_packages "$sdk/pyproject.toml" --editable "$sdk${extras:+[$extras]}"
}

# Runs `pip install` in $python_venv, unless it has already run with these arguments since MANIFEST last changed.
need_python_packages() { # MANIFEST PIP_ARGUMENT...
  local manifest=$1 stamp
  shift
  stamp=$python_venv/installed-$(cksum <<<"$*" | cut -d ' ' -f 1)
  ! cmp --silent "$manifest" "$stamp" || return 0
  need_packages_of python
  info "installing the Python packages of ${manifest#"$PWD"/}"
  mkdir -p "$python_venv"
  if [ ! -x "$python_venv/bin/pip" ]; then
    run_logged "creating $python_venv" "$python_venv.log" python3 -m venv "$python_venv" || exit 1
  fi
  run_logged "pip install" "$python_venv.log" "$python_venv/bin/pip" install "$@" || exit 1
  cp "$manifest" "$stamp"
}

# Puts Node.js 20.19 or later in PATH, as the libraries in the tests require. Debian 12's is too old.
need_node() {
  has_node || grep -q bookworm /etc/os-release || need_packages_of npm
  has_node && return
  need_conda_environment "$node_prefix" "nodejs>=20.19"
  PATH=$node_prefix/bin:$PATH
}

has_node() {
  local version
  version=$(node --version 2>/dev/null) && command -v npm >/dev/null &&
    printf '%s\n' v20.19 "$version" | sort --version-sort --check=quiet
}

# Builds participant-sdk/typescript and its conformance program in place.
need_typescript_sdk() {
  need_node
  need_npm_packages participant-sdk/typescript
  run_logged "building the TypeScript SDK" build/npm.log npm --prefix participant-sdk/typescript run build
}

# Runs `npm ci`, unless it has already run since the lock file last changed.
need_npm_packages() { # DIRECTORY
  local stamp=$1/node_modules/.installed-lock.json
  mkdir -p build
  ! cmp --silent "$1/package-lock.json" "$stamp" || return 0
  info "installing the npm packages of $1"
  run_logged "npm ci" build/npm.log npm --prefix "$1" ci || exit 1
  cp "$1/package-lock.json" "$stamp"
}
