# shellcheck shell=bash
# ./dev build [debug|release|asan|tsan|clang]
# Builds one preset into build/PRESET; the default is release.

preset=${1:-release}
[ $# -le 1 ] || usage_error "build takes one preset, not '$*'"
case $preset in
  debug | release | asan | tsan) need_packages_of build ;;
  clang) need_packages_of clang ;;
  *) usage_error "unknown preset '$preset'; choose from: debug release asan tsan clang" ;;
esac

build "$preset" || die "the $preset build failed; see the errors above"
report_success "built $preset into build/$preset" "./dev test"
