# shellcheck shell=bash
# Progress lines and checks for the tests of deployments. `failed` counts the failed checks.

failed=0

log() { printf '%4d s  %s\n' "$SECONDS" "$*"; }
check() { # DESCRIPTION COMMAND...
  if "${@:2}"; then log "ok      $1"; else log "FAILED  $1" && failed=$((failed + 1)); fi
}
die() {
  log "FAILED  $*"
  failed=$((failed + 1))
  exit 1
}
within() { # SECONDS COMMAND...
  local until=$((SECONDS + $1))
  while ! "${@:2}"; do
    ((SECONDS < until)) || return 1
    sleep "${poll_interval:-0.2}"
  done
}

# Prints the shell blocks below a heading of a Markdown page.
shell_blocks() { # PAGE HEADING
  awk -v heading="$2" '
    /^```/ { inside = !inside; is_shell = $0 == "```sh"; next }
    !inside && sub(/^#+ /, "") { is_wanted = $0 == heading }
    is_wanted && is_shell' "$1"
}
