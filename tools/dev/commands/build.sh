# shellcheck shell=bash
# ./dev build [dev|release|debug|asan|tsan|plain|previous] [TARGET...]
# Builds one preset into build/PRESET; the default is dev. Without targets, such as vow, it builds all that the tests need.
#
#   dev         Clang, unoptimized: the fastest build, which the tests and the demo share
#   release     GCC, optimized: the build that is installed, packaged, simulated and benchmarked
#   debug       like dev, with debug information and one translation unit for each source
#   asan, tsan  like dev, with sanitizers
#   plain       like dev, without unity builds or precompiled headers, which hide missing includes
#   previous    the previous release, from which the tests of upgrades start; takes no targets

# shellcheck source=tools/dev/previous_release.sh
source tools/dev/previous_release.sh

preset=${1:-dev}
case $preset in
  dev | release | debug | plain | previous) need_packages_of build ;;
  asan | tsan) need_packages_of sanitizers ;;
  *) usage_error "unknown preset '$preset'; choose from: dev release debug asan tsan plain previous" ;;
esac

if [ "$preset" = previous ]; then
  need_previous_cpp_programs
else
  build "$preset" "${@:2}" || die "the $preset build failed; see the errors above"
fi
report_success "built $preset into build/$preset" "./dev test"
