# shellcheck shell=bash
# ./dev test [--quick|--release|--full|--heavy|--simulation|--asan|--tsan] [--clients] [--filter REGEX] [--no-run]
# Builds Vow and runs its tests.
#
#   --quick         skip the tests labelled `slow`
#   --release       test the optimized GCC build, which is shipped, instead of the faster Clang build
#   --full          like --release, with the simulation and the heavy tests, which are skipped by default
#   --heavy         run only the heavy tests, labelled `full`
#   --simulation    run only the deterministic simulator and the exhaustive explorer
#   --asan          build with AddressSanitizer and UndefinedBehaviorSanitizer, and run the tests labelled `asan`
#   --tsan          build with ThreadSanitizer, and run the tests labelled `tsan`
#   --clients       run only the tests of conformance and of the SDKs other than C++; without --quick, they take
#                   more than an hour
#   --filter REGEX  build and run only the tests whose name matches
#   --no-run        only build the tests; not with --clients
#
# The last line of output is "N passed, N failed". A failed build counts as one failure, and so does a run without tests.

preset=dev clients=false only_build=false filter=()
while [ $# -gt 0 ]; do
  case $1 in
    --quick | --release | --full | --heavy | --simulation | --asan | --tsan)
      [ "$preset" = dev ] || usage_error "--$preset and $1 are mutually exclusive"
      preset=${1#--}
      ;;
    --clients) clients=true ;;
    --no-run) only_build=true ;;
    --filter)
      [ $# -ge 2 ] || usage_error "--filter needs a regular expression"
      filter=(--tests-regex "$2")
      shift
      ;;
    *) usage_error "unknown option '$1' for test" ;;
  esac
  shift
done

# shellcheck source=tools/dev/steps.sh
source tools/dev/steps.sh
# shellcheck source=tools/dev/mysql.sh
source tools/dev/mysql.sh
# shellcheck source=tools/dev/ctest.sh
source tools/dev/ctest.sh
# shellcheck source=tools/dev/clients.sh
source tools/dev/clients.sh

! $clients || [[ $preset =~ ^(dev|quick|release)$ ]] || usage_error "--clients and --$preset are mutually exclusive"
! $clients || ! $only_build || usage_error "--clients and --no-run are mutually exclusive"
need_packages_of test
[[ $preset != ?san ]] || need_packages_of sanitizers
if $clients; then
  test_clients "$preset" "${filter[1]:-}"
else
  [[ $preset == ?san ]] || [ "$preset" = simulation ] || need_mysql
  if $only_build; then
    build_tests "$preset" "${filter[@]}" || die "the build failed; see the errors above"
    report_success "built the tests"
    exit
  fi
  if step "build $preset" build_tests "$preset" "${filter[@]}"; then
    step "test $preset" run_tests "$preset" "${filter[@]}" || true
  fi
fi
show_steps
((tests_failed == 0)) || info "To rerun one test: ./dev test --filter NAME, with the same options"
echo "$tests_passed passed, $tests_failed failed"
((tests_failed == 0))
