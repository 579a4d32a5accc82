# shellcheck shell=bash
# ./dev fuzz [TARGET...] [--seconds S] [--jobs N] [--seed N]
# Fuzzes the parsers with libFuzzer, AddressSanitizer and UndefinedBehaviorSanitizer.
#
#   TARGET...     the targets to run; the default is all of them (tests/fuzz/README.md)
#   --seconds S   the time for each target; the default is 60
#   --jobs N      the number of targets that run in parallel; the default is 2
#   --seed N      the seed of the mutations; the default is random
#
# A target stops at its first finding. Its log, its findings and the inputs that the next run resumes from are in
# build/fuzz/TARGET. The next run replays those findings first, because even the same seed may not find them again.

# shellcheck source=tools/dev/steps.sh
source tools/dev/steps.sh

seconds=60
jobs=2
seed=0 # libFuzzer chooses one
requested=()
while [ $# -gt 0 ]; do
  case $1 in
    --seconds | --jobs | --seed)
      [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || usage_error "$1 needs a positive integer"
      printf -v "${1#--}" %s "$2"
      shift
      ;;
    -*) usage_error "unknown option '$1'" ;;
    *) requested+=("$1") ;;
  esac
  shift
done

fuzzer=build/asan/tests/fuzz/fuzzer
# No input of this size justifies an allocation or a delay of this size.
limits=(-max_len=8192 -malloc_limit_mb=16 -timeout=20)

replay_findings() { # TARGET
  local finding
  for finding in "build/fuzz/$1"/{crash,leak,oom,timeout}-*; do
    [ ! -e "$finding" ] || "$fuzzer" --target="$1" "${limits[@]}" "$finding" || { echo "Test unit written to $finding" && return 1; }
  done
}

fuzz_target() { # TARGET
  local run=build/fuzz/$1 corpus=tests/fuzz/corpus/$1 inputs TIMEFORMAT='cpu: %U %S' finding
  inputs=("$run/inputs")
  [ ! -d "$corpus" ] || inputs+=("$corpus")
  mkdir -p "$run"
  info "fuzzing $1 for $(duration "$seconds")"
  if { replay_findings "$1" && "$fuzzer" --target="$1" --seeds="$run/inputs" && time "$fuzzer" --target="$1" "${limits[@]}" \
    -seed="$seed" -max_total_time="$seconds" -artifact_prefix="$run/" "${inputs[@]}"; } >"$run/log" 2>&1; then
    awk -v name="$1" '$2 == "DONE" { runs = substr($1, 2); edges = $4 } $1 == "cpu:" { cpu = $2 + $3 }
      END { printf "ok      %-20s %10d executions %7d edges %6.0f s of CPU time\n", name, runs, edges, cpu }' "$run/log"
    return
  fi
  finding=$(sed -n 's/.*Test unit written to //p' "$run/log")
  printf '%s\n' "FAILED  $1" "$(grep -v '^#[0-9]' "$run/log" | grep -m 3 -iE 'error|check|terminate|what\(\)' | cut -c -200)" \
    "  log:     $run/log" "  input:   ${finding:-none}" "  replay:  $fuzzer --target=$1 ${limits[*]} $finding" \
    "  After the fix, copy the input to $corpus/."
  return 1
}

need_packages_of fuzz
build asan fuzzer || die "cannot build the fuzzer; see the errors above"
select_checks "$("$fuzzer" --list | paste -sd ' ')" "${requested[@]}"

export UBSAN_OPTIONS=print_stacktrace=1
# Each lane takes every Nth target. All targets take equally long.
lanes=()
for ((lane = 0; lane < jobs; lane++)); do
  (
    status=0
    for ((i = lane; i < ${#checks[@]}; i += jobs)); do fuzz_target "${checks[i]}" || status=1; done
    exit "$status"
  ) &
  lanes+=($!)
done
failed=0
for lane in "${lanes[@]}"; do wait "$lane" || failed=1; done
((failed == 0)) || die "fuzzing found an error; see the output above"
report_success "no findings in ${#checks[@]} targets"
