# shellcheck shell=bash
# Running test presets and counting what they did. Counts are read from what ctest prints; what cannot be read counts
# as a failure, and so does a run in which no test ran.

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

# ThreadSanitizer of GCC 12 finds no room for its shadow where the kernel scatters addresses over more than 28 bits.
unscattered() { # COMMAND...
  if (($(cat /proc/sys/vm/mmap_rnd_bits 2>/dev/null || echo 0) > 28)) && setarch -R true 2>/dev/null; then
    setarch -R "$@"
  else
    "$@"
  fi
}

# More at once than there are processors: many tests wait for databases and clocks.
run_tests() { # TEST_PRESET [CTEST_ARGUMENT...]
  local log status=0 passed failed
  log=$(mktemp "${TMPDIR:-/tmp}/vow-ctest.XXXXXX")
  unscattered ctest --preset "$1" --parallel "$(($(nproc) * 4))" "${@:2}" 2>&1 | tee "$log" || status=$?
  read -r passed failed < <(count_tests "$status" <"$log")
  rm -f "$log"
  tests_passed=$((tests_passed + passed))
  tests_failed=$((tests_failed + failed))
  ((failed == 0))
}

# Builds what these tests run: their programs, or all that there is if one of them is a script.
build_tests() { # TEST_PRESET [CTEST_ARGUMENT...]
  local configured=$1 targets
  case $1 in quick | full) configured=release ;; esac
  if configure "$configured"; then
    mapfile -t targets < <(targets_of_tests "build/$configured" "$@")
    if ((${#targets[@]} == 0)) || build "$configured" "${targets[@]}"; then return; fi
  fi
  tests_failed=$((tests_failed + 1))
  return 1
}

# CMake writes each test's name and command to a file for ctest. A program is a target by its path in the build's folder.
targets_of_tests() { # BUILD_FOLDER TEST_PRESET [CTEST_ARGUMENT...]
  ctest --preset "$2" --show-only "${@:3}" | sed -n 's/^ *Test *#[0-9]*: //p' |
    awk -v build="$PWD/$1/" '
      FILENAME == "-" { chosen[$1]; next }
      /^add_test/ && match($0, /\[=\[.*\]=\]/) && substr($0, RSTART + 3, RLENGTH - 6) in chosen {
        split($0, quoted, "\"")
        print index(quoted[2], build) == 1 ? substr(quoted[2], length(build) + 1) : "all"
      }' - <(find "$1" -name CTestTestfile.cmake -exec cat {} +) | sort -u
}
