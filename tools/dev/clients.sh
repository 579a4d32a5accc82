# shellcheck shell=bash
# Runs the tests in tests/clients, and adds their results to the counters of ctest.sh.

# shellcheck source=tools/dev/maven.sh
source tools/dev/maven.sh

# Runs a step that counts as one test if it fails.
required_step() { step "$@" || { tests_failed=$((tests_failed + 1)) && false; }; } # NAME COMMAND...

run_client_suites() { # ARGUMENT...
  local log=build/clients/tests.log passed=0 failed=1
  python3 -B -u tests/clients/run.py "$@" | tee "$log" || true
  if [[ $(tail -n 1 "$log") =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
    passed=${BASH_REMATCH[1]} failed=${BASH_REMATCH[2]}
  fi
  tests_passed=$((tests_passed + passed)) tests_failed=$((tests_failed + failed))
  ((failed == 0))
}

test_clients() { # release|quick FILTER
  local options=(--filter "$2") versions=(2.6.0 1.8.0)
  if [ "$1" = quick ]; then options+=(--quick); else versions+=(2.0.0); fi
  need_packages_of java
  required_step "build vow" build release vow || return 0
  required_step "build the Seata clients" build_seata_clients "${versions[@]}" || return 0
  step "test clients" run_client_suites "${options[@]}" || true
  if [ -z "$2" ] && required_step "the Spring Boot example" ./dev demo --seata; then
    tests_passed=$((tests_passed + 1))
  fi
}
