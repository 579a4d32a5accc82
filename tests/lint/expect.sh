# shellcheck shell=bash
# Assertions for test scripts. A script sources this file, makes its assertions, and ends with `finish`. It runs in the
# empty temporary directory $work_dir; $root is the repository.
set -euo pipefail

export root
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
work_dir=$(mktemp -d)
trap 'rm -rf "$work_dir"' EXIT
cd "$work_dir"

assertions=0
failures=0

# Writes standard input to the file, creating its directory.
write_file() { # PATH
  mkdir -p "$(dirname "$1")"
  cat >"$1"
}

# Retries the command until it succeeds. The timeout of a minute allows for a busy machine.
eventually() { # COMMAND...
  local attempt
  for ((attempt = 0; attempt < 1200; ++attempt)); do
    "$@" && return
    sleep 0.05
  done
  return 1
}

# Asserts that the command succeeds.
accepts() { # DESCRIPTION COMMAND...
  local output
  assertions=$((assertions + 1))
  output=$("${@:2}" 2>&1) || { failures=$((failures + 1)) && echo "FAILED: $1: expected success, got: $output"; }
}

# Asserts that the command fails with this message, so that an unrelated failure does not pass the test.
rejects() { # DESCRIPTION MESSAGE COMMAND...
  local output status=0
  assertions=$((assertions + 1))
  output=$("${@:3}" 2>&1) || status=$?
  ((status != 0)) && [[ $output == *"$2"* ]] && return
  failures=$((failures + 1))
  echo "FAILED: $1: expected a failure with '$2', got exit status $status: $output"
}

equals() { # DESCRIPTION EXPECTED ACTUAL
  assertions=$((assertions + 1))
  [ "$2" = "$3" ] && return
  failures=$((failures + 1))
  echo "FAILED: $1: expected '$2', got '$3'"
}

finish() {
  echo "$assertions assertions, $failures failed"
  ((assertions > 0 && failures == 0))
}
