# shellcheck shell=bash
# ./dev test libraries
# Tests the Python, Go and TypeScript SDKs with the newest release of each library.
#
# Also verifies docs/reference/supported-libraries.md. The newest releases are installed in build/libraries, which needs
# micromamba.

[ $# -eq 0 ] || usage_error "unknown option '$1' for test libraries"

# shellcheck source=tools/dev/languages.sh
source tools/dev/languages.sh
# shellcheck source=tools/dev/mysql.sh
source tools/dev/mysql.sh

libraries_dir=$PWD/build/libraries
libraries_table() { python3 -B tests/clients/libraries.py "$@"; }

check_libraries() {
  local status=0
  need_python_sdk test
  need_go
  need_mysql
  install_newest_python_libraries && select_newest_go_libraries && install_newest_node_libraries || return

  export VOW_SDK_PYTHON=$libraries_dir/venv/bin/python GOWORK=$libraries_dir/go/go.work
  export VOW_TYPESCRIPT_SDK=$libraries_dir/sdk/typescript
  ./dev test --clients --release \
    --filter 'PythonSdk\.test_pytest|GoSdk\.test_with_race_detector|TypescriptSdk\.test_libraries' || status=1
  libraries_table verify || status=1
  return "$status"
}

# Uses conda-forge's Python, because the newest releases of some libraries reject Debian's. Remove
# build/libraries/python to get a newer one.
install_newest_python_libraries() {
  local venv=$libraries_dir/venv packages
  need_conda_environment "$libraries_dir/python" python
  mapfile -t packages < <(libraries_table python-packages)

  info "installing the newest Python libraries"
  run_logged "creating $venv" "$venv.log" "$libraries_dir/python/bin/python" -m venv --clear "$venv" &&
    run_logged "pip install" "$venv.log" "$venv/bin/pip" install --editable participant-sdk/python "${packages[@]}" &&
    cp tests/clients/record_imports.py "$(echo "$venv"/lib/python3.*/site-packages)/sitecustomize.py"
}

# Creates a workspace of the SDK's modules and one that requires the newest releases, which then apply to all.
select_newest_go_libraries() {
  local dir=$libraries_dir/go modules sdk_modules
  mapfile -t modules < <(libraries_table go-modules)
  mapfile -t sdk_modules < <(find "$PWD/participant-sdk/go" -name go.mod -printf '%h\n')
  rm -rf "$dir"
  mkdir -p "$dir"

  info "downloading the newest Go libraries"
  run_logged "go mod init" "$dir.log" go -C "$dir" mod init newest &&
    run_logged "go get" "$dir.log" go -C "$dir" get "${modules[@]/%/@latest}" &&
    run_logged "go work init" "$dir.log" go -C "$dir" work init . "${sdk_modules[@]}"
}

# Builds a copy of the SDK with conda-forge's Node.js, because the newest releases of some libraries reject Node.js 20.
install_newest_node_libraries() {
  local sdk=$libraries_dir/sdk/typescript packages
  need_conda_environment "$libraries_dir/node" nodejs
  PATH=$libraries_dir/node/bin:$PATH
  mapfile -t packages < <(libraries_table node-packages)

  info "installing the newest Node.js libraries"
  rm -rf "$libraries_dir/sdk" && mkdir -p "$libraries_dir/sdk"
  tar -c -C participant-sdk --exclude node_modules typescript vectors.json sql_corpus.json | tar -x -C "$libraries_dir/sdk"
  run_logged "npm install" "$sdk.log" npm --prefix "$sdk" install --save-dev "${packages[@]/%/@latest}" &&
    run_logged "building the TypeScript SDK" "$sdk.log" npm --prefix "$sdk" run build
}

need_packages_of test_libraries
check_libraries || die "the tests with the newest libraries failed; see the output above"
report_success "the tests with the newest libraries passed"
