# shellcheck shell=bash
# Runs test presets and counts the results by parsing ctest's output. Unparsable output counts as a failure, and so does
# a run in which no test ran.

tests_passed=0
tests_failed=0

count_tests() { # EXIT_STATUS, ctest's output on standard input: prints "PASSED FAILED"
  awk -v status="$1" '
    /^[0-9]+% tests passed, [0-9]+ tests failed out of [0-9]+$/ { failed = $4; total = $NF }
    /\*\*\*Skipped/ { skipped++ }
    END {
      passed = total - failed - skipped
      if (failed == 0 && (status != 0 || passed <= 0)) failed = 1
      print (passed > 0 ? passed : 0), failed + 0
    }'
}

# Runs more tests in parallel than there are CPUs, because many of them wait for databases and timers.
run_tests() { # TEST_PRESET [CTEST_ARGUMENT...]
  local log status=0 passed failed
  log=$(mktemp "${TMPDIR:-/tmp}/vow-ctest.XXXXXX")
  ctest --preset "$1" --parallel "$(($(nproc) * 4))" "${@:2}" 2>&1 | tee "$log" || status=$?
  read -r passed failed < <(count_tests "$status" <"$log")
  rm -f "$log"
  tests_passed=$((tests_passed + passed))
  tests_failed=$((tests_failed + failed))
  ((failed == 0))
}

# Builds the executables of the selected tests, or the default target if one of the tests is a script.
build_tests() { # TEST_PRESET [CTEST_ARGUMENT...]
  local build_preset=$1 targets
  case $1 in
    quick) build_preset=dev ;;
    full | heavy | simulation) build_preset=release ;;
  esac

  # An existing build directory lists new tests only after it has been regenerated.
  if build "$build_preset" build.ninja; then
    mapfile -t targets < <(targets_of_tests "$PWD/build/$build_preset" --preset "$@")
    if ((${#targets[@]} == 0)) || build "$build_preset" "${targets[@]}"; then return; fi
  fi
  tests_failed=$((tests_failed + 1))
  return 1
}

# Prints the targets that the selected tests need. CTestTestfile.cmake has each test's command, and the path of an
# executable within the build directory is also a Ninja target.
targets_of_tests() { # ABSOLUTE_BUILD_DIR CTEST_ARGUMENT...
  ctest --show-only "${@:2}" | sed -n 's/^ *Test *#[0-9]*: //p' |
    awk -v build="$1/" '
      FILENAME == "-" { selected[$1]; next }
      /^add_test/ && match($0, /\[=\[.*\]=\]/) && substr($0, RSTART + 3, RLENGTH - 6) in selected {
        split($0, quoted, "\"")
        print index(quoted[2], build) == 1 ? substr(quoted[2], length(build) + 1) : "all"
      }' - <(find "$1" -name CTestTestfile.cmake -exec cat {} +) | sort -u
}
