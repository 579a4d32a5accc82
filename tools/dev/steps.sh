# shellcheck shell=bash
# Runs named steps and prints a table of their results and durations.

step_rows=()
steps_failed=0

step_row() { step_rows+=("$(printf '%-7s %10s  %s' "$2" "$3" "$1")"); } # NAME RESULT TIME

step() { # NAME COMMAND...
  local name=$1 start=$SECONDS result=ok
  shift
  info "$name"
  "$@" || { result=FAILED && steps_failed=$((steps_failed + 1)); }
  step_row "$name" "$result" "$(duration $((SECONDS - start)))"
  [ "$result" = ok ]
}

show_steps() { printf '%s\n' '' "${step_rows[@]}" ''; }

# Sets the array `checks` to the requested checks, or to all known ones if none is requested.
select_checks() { # "KNOWN..." [REQUESTED...]
  local check
  checks=("${@:2}")
  ((${#checks[@]} > 0)) || read -ra checks <<<"$1"
  for check in "${checks[@]}"; do
    [[ " $1 " == *" $check "* ]] || usage_error "unknown check '$check'; choose from: $1"
  done
}

# Runs the function PREFIX_CHECK for each selected check, prints the table, and exits if any check failed.
run_checks() { # PREFIX
  local check
  for check in "${checks[@]}"; do step "$check" "$1_$check" || true; done
  show_steps
  ((steps_failed == 0)) || die "$steps_failed of ${#checks[@]} checks failed; see the output above"
  report_success "all checks passed"
}
