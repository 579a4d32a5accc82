# shellcheck shell=bash
# ./dev test openapi [--release] [--examples N] [--seed S]
# Checks that a node accepts the requests that docs/reference/openapi.json allows, and that its responses match the document.
#
#   --release     test the optimized build
#   --examples N  the number of random requests for each call, besides the boundary values; 100 by default
#   --seed S      repeat the run that printed this seed
#
# The first run installs Schemathesis from PyPI under build.

# shellcheck source=tools/dev/languages.sh
source tools/dev/languages.sh

options=() preset=dev
while [ $# -gt 0 ]; do
  case $1 in
    --release) preset=release ;;
    --examples | --seed)
      [ $# -ge 2 ] || usage_error "$1 needs a value"
      options+=("${1/examples/max-examples}" "$2")
      shift
      ;;
    *) usage_error "unknown option '$1' for test openapi" ;;
  esac
  shift
done

need_packages_of test_openapi
requirements=$PWD/tests/api/openapi/requirements.txt
need_python_packages "$requirements" --requirement "$requirements"
need_vow "$preset" || die "cannot build vow; see the errors above"

tests/api/openapi/run "$VOW_BINARY" "$python_venv/bin/schemathesis" docs/reference/openapi.json "${options[@]}" ||
  die "the node and the OpenAPI document disagree; see the requests above"
report_success "the node agrees with the OpenAPI document" "read docs/reference/http-api.md"
