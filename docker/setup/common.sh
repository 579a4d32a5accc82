# shellcheck shell=bash
# Functions that the jobs `init` and `restore` share. Both mount the volume `cluster-id` at /cluster, and the backups.

# shellcheck disable=SC2034  # used by the scripts that source this file
nodes=(coordinator-1 coordinator-2 coordinator-3)

fail() { # LINE...
  printf '%s\n' "$@" >&2
  exit 1
}

# Prints a number from the JSON object on standard input.
json_number() { # MEMBER
  sed -nE "s/.*\"$1\": *([0-9]+).*/\1/p"
}

# Prints the ID of the stack's cluster, or nothing if the stack has never had one. If the record was lost, the ID comes
# from the newest backup, whose name is vow-ID-TIME.backup.
known_cluster_id() {
  if [ -e /cluster/id ]; then
    cat /cluster/id
  else
    find /backups -maxdepth 1 -name 'vow-*-*.backup' -printf '%f\n' | sort -t - -k 3 | tail -n 1 | cut -d - -f 2
  fi
}

# Replaces the record atomically and durably.
record_cluster_id() { # ID
  echo "$1" >/cluster/id.new
  sync /cluster/id.new
  mv /cluster/id.new /cluster/id
  sync /cluster
}
