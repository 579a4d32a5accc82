# shellcheck shell=bash
# ./dev test [--quick|--full|--sanitized] [--filter REGEX]
# Builds Vow and runs its tests; the last line counts them.
#
#   --quick         without the tests labelled `slow`
#   --full          also the heavy tests, labelled `full`, which other runs leave out
#   --sanitized     builds Vow with sanitizers instead, and runs the tests labelled `asan`, with AddressSanitizer and
#                   UndefinedBehaviorSanitizer, then those labelled `tsan`, with ThreadSanitizer
#   --filter REGEX  builds and runs only the tests whose name matches
#
# A failed build counts as one failure, and so does a run without tests.

presets=(release) chosen='' filter=()
choose() { # OPTION TEST_PRESET...
  [ -z "$chosen" ] || usage_error "$chosen and $1 exclude each other"
  chosen=$1 presets=("${@:2}")
}
while [ $# -gt 0 ]; do
  case $1 in
    --quick) choose "$1" quick ;;
    --full) choose "$1" full ;;
    --sanitized) choose "$1" asan tsan ;;
    --filter)
      [ $# -ge 2 ] || usage_error "--filter needs a regular expression"
      filter=(--tests-regex "$2")
      shift
      ;;
    *) usage_error "test takes --quick, --full, --sanitized and --filter REGEX, not '$1'" ;;
  esac
  shift
done

# shellcheck source=tools/dev/steps.sh
source tools/dev/steps.sh
# shellcheck source=tools/dev/mysql.sh
source tools/dev/mysql.sh
# shellcheck source=tools/dev/ctest.sh
source tools/dev/ctest.sh

need_packages_of test
[ "$chosen" = --sanitized ] || need_mysql
for preset in "${presets[@]}"; do
  # ThreadSanitizer has fewer tests: it is no mistake if none of them has the name.
  if [ "$preset" = tsan ] && ((${#filter[@]} > 0 && tests_passed > 0)) && configure tsan &&
    [ -z "$(targets_of_tests build/tsan tsan "${filter[@]}")" ]; then continue; fi
  if step "build $preset" build_tests "$preset" "${filter[@]}"; then
    step "tests $preset" run_tests "$preset" "${filter[@]}" || true
  fi
done
show_steps
next="./dev test --filter NAME repeats one"
((tests_failed > 0)) || next="./dev test --sanitized"
[ "$chosen" != --sanitized ] || ((tests_failed > 0)) || next="./dev lint"
done_with "tested" "$next"
echo "$tests_passed passed, $tests_failed failed"
((tests_failed == 0))
