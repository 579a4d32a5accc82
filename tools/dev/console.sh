# shellcheck shell=bash
# Messages of ./dev. They go to standard error, which leaves standard output to the programs that it runs. Colours are
# used only on a terminal.

if [ -t 2 ] && [ -z "${NO_COLOR:-}" ]; then
  bold=$'\e[1m' red=$'\e[31m' green=$'\e[32m' plain=$'\e[0m'
else
  bold='' red='' green='' plain=''
fi

info() { printf '%s\n' "$bold$*$plain" >&2; }
error() { printf '%s\n' "${red}dev: $*$plain" >&2; }
die() {
  error "$@"
  exit 1
}
usage_error() {
  error "$@"
  info "'./dev help' lists the commands; './dev help COMMAND' shows their options."
  exit 2
}

# Prints a command's final message: the result, the elapsed time and a suggested next step.
report_success() { printf '%s\n' "$green$1$plain in $(duration "$SECONDS")${2:+ · next: $2}" >&2; }

duration() { # SECONDS
  if (($1 < 60)); then echo "$1 s"; else echo "$(($1 / 60)) min $(($1 % 60)) s"; fi
}

# Runs a command with its output in a log file, and shows the end of the log if it fails.
run_logged() { # DESCRIPTION LOG COMMAND...
  local description=$1 log=$2
  shift 2
  "$@" >"$log" 2>&1 && return
  tail -n 30 "$log" >&2
  error "$description failed; the full output is in $log"
  return 1
}
