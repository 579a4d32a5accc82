# shellcheck shell=bash
# The Debian packages that each command needs, and the non-interactive installation of Debian and conda-forge packages.

packages_of() { # COMMAND
  local build=(
    g++ cmake ninja-build ccache mold pkg-config python3
    libfmt-dev libsqlite3-dev libxxhash-dev
    thrift-compiler libthrift-dev libboost-dev libevent-dev libssl-dev zlib1g-dev
    libpoco-dev libcurl4-openssl-dev prometheus-cpp-dev libgoogle-glog-dev libcli11-dev
    libtomlplusplus-dev libpqxx-dev libmariadb-dev
    libgtest-dev libgmock-dev librapidcheck-dev libbenchmark-dev libnghttp2-dev curl
  )
  # Tests start private database servers.
  local databases=(postgresql mariadb-server sqlite3)
  case $1 in
    build | sim | cluster | trace-test) echo "${build[@]}" ;;
    image | release-test) echo docker.io ;;
    release) ;; # each part installs its own tools
    release_packages) echo "${build[@]}" debhelper ;;
    compose-test) echo docker.io docker-compose curl sqlite3 ;;
    k8s-test) echo jq ;;
    # The README's example creates its databases with sqlite3.
    install) echo "${build[@]}" sqlite3 make ;;
    demo) echo "${build[@]}" sqlite3 ;;
    demo_with_servers) echo "${build[@]}" "${databases[@]}" ;;
    # The guide's CMake projects use make, and the release fixtures are compressed with xz.
    test) echo "${build[@]}" "${databases[@]}" pgbouncer make xz-utils ;;
    console-test) echo "${build[@]}" postgresql sqlite3 chromium chromium-driver python3-selenium fonts-inter libnss3-tools openssl ;;
    package-test) echo "${build[@]}" sqlite3 libgrpc++-dev libprotobuf-dev protobuf-compiler-grpc ;;
    npm) echo npm ;;
    java) echo default-jdk-headless maven ;;
    go) echo ca-certificates gcc libc6-dev ;; # for downloading modules, and for cgo
    python) echo python3-venv ;;
    bench) echo "${build[@]}" "${databases[@]}" ;;
    bench_compare) echo gnuplot-nox ;;
    bench_locks) echo etcd-server ;;
    mutate) echo "${build[@]}" "${databases[@]}" python3-venv ;;
    # Each check of these commands installs only its own tools, so that CI does not need Clang.
    lint | nightly) ;;
    lint_layering) echo python3 ;;
    format | lint_format) echo clang-format-19 ;;
    lint_shell) echo shellcheck ;;
    clang) echo "${build[@]}" clang-14 ;;
    lint_headers) echo "${build[@]}" clang-14 libgrpc++-dev ;;
    fuzz) echo "${build[@]}" clang-14 libclang-rt-14-dev llvm-14 ;; # llvm-14 has the symbolizer
    lint_tidy) echo "${build[@]}" clang-14 clang-tidy-14 ;;
    docs) echo doxygen ;;
    *) die "tools/dev/packages.sh has no package list for '$1'" ;;
  esac
}

need_packages_of() { # COMMAND
  local names required missing
  names=$(packages_of "$1")
  read -ra required <<<"$names"
  if ! command -v dpkg-query >/dev/null; then
    info "not a Debian system; install the equivalents of these packages manually: ${required[*]}"
    return
  fi
  mapfile -t missing < <(missing_packages "${required[@]}")
  ((${#missing[@]} == 0)) || install_packages "${missing[@]}"
}

need_docker() {
  command -v docker >/dev/null || need_packages_of image
  docker info >/dev/null 2>&1 ||
    die "cannot connect to the Docker daemon; start it (systemctl start docker) or join the docker group"
}

missing_packages() { # PACKAGE...
  comm -23 <(printf '%s\n' "$@" | sort -u) \
    <(dpkg-query --show --showformat '${db:Status-Status} ${Package}\n' "$@" 2>/dev/null |
      sed -n 's/^installed //p' | sort -u)
}

install_packages() { # PACKAGE...
  local log
  log=$(mktemp "${TMPDIR:-/tmp}/vow-install.XXXXXX")
  info "installing $# packages: $*"
  # Retry with updated package lists: a bare container has none, and an old machine has outdated ones.
  if ! apt_get install "$@" >>"$log" 2>&1 && ! { apt_get update && apt_get install "$@"; } >>"$log" 2>&1; then
    tail -n 20 "$log" >&2
    die "cannot install the packages (apt's output is in $log). Run as root: apt-get install $*"
  fi
  rm -f "$log"
}

apt_get() { # install|update [PACKAGE...]
  local as_root=() options=(-y -o DPkg::Lock::Timeout=120)
  ((EUID == 0)) || as_root=(sudo -n)
  [ "$1" = update ] || options+=(--no-install-recommends)
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get "$1" "${options[@]}" "${@:2}" </dev/null
}

# Installs conda-forge packages in their own directory, unless that directory already has exactly these.
need_conda_environment() { # PREFIX PACKAGE...
  local prefix=$1
  shift
  [ "$(cat "$prefix/installed" 2>/dev/null)" != "$*" ] || return 0
  command -v micromamba >/dev/null ||
    die "cannot install $* from conda-forge: micromamba is not installed; see https://mamba.readthedocs.io"
  info "installing $* from conda-forge"
  mkdir -p "$(dirname "$prefix")"
  run_logged "installing $*" "$prefix.log" \
    micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge "$@" || exit 1
  echo "$*" >"$prefix/installed"
}
