# shellcheck shell=bash disable=SC2154  # the template vow.script sets the variables
# Functions that the chart's Jobs share.

# The record of the cluster's ID. It is outside the nodes' volumes, so that it outlives them.
record=/backups/cluster-id
# The exit status of a failure that a retry cannot fix.
permanent_failure=3

fail() { # LINE...
  printf '%s\n' "$@"
  exit $permanent_failure
}

# Reads the output of `vow --output json`, and prints its first number with this name.
json_number() { sed -nE "s/^ *\"$1\" *: *([0-9]+).*/\1/p" | sed -n 1p; } # NAME

# Succeeds if any node has a pod. Exits if DNS does not work.
has_nodes() {
  # getent does not distinguish a timeout from a name that does not exist.
  for _ in 1 2 3 4 5; do
    getent hosts "$peers_domain." >/dev/null && return
    sleep 1
  done

  getent hosts "kubernetes.default.svc.$cluster_domain." >/dev/null && return 1
  fail "Cannot resolve names in $cluster_domain. Check the cluster's DNS and the value clusterDomain."
}

# Prints the ID of the running cluster. Fails unless it has a leader.
running_cluster() {
  local members
  members=$(vow cluster members --output json 2>/dev/null) || return
  [[ $members =~ \"is_leader\"\ *:\ *true ]] || return
  json_number cluster_id <<<"$members"
}

readiness_of() { # HTTP_ADDRESS
  curl --silent --show-error --max-time 5 --cacert "$VOW_CA_FILE" "https://$1/readyz" 2>&1
}

# Succeeds if every voter responds, and none of them has data.
are_voters_empty() {
  local address
  for address in ${VOW_ENDPOINTS//,/ }; do
    [[ $(readiness_of "$address") == *"has no cluster"* ]] || return
  done
}

has_backups() { compgen -G '/backups/*.backup' >/dev/null; }

# Prints the ID of the cluster to which the backup volume belongs, if any. Copied backups may lack the record.
recorded_cluster() {
  if [ -s $record ]; then
    cat $record
  else
    find /backups -maxdepth 1 -name 'vow-*.backup' -printf '%f\n' | cut -d - -f 2 | sort -u | paste -sd ,
  fi
}

has_earlier_cluster() { [ -s $record ] || has_backups; }

# Succeeds if the backup volume is new, or belongs to this cluster.
matches_record() { # CLUSTER_ID
  local recorded
  recorded=$(recorded_cluster)
  [[ -z $recorded || ,$recorded, == *,$1,* ]]
}

# Explains how to bring back the cluster of the backup volume.
explain_restore() {
  if has_backups; then
    echo "Restore it with the values restore.from=latest and restore.reason=TEXT."
  else
    echo "It has no backup. Restore it with the values restore.from=empty, restore.clusterId=$(recorded_cluster) and restore.reason=TEXT."
  fi
  echo "The section Restore of docs/operate/kubernetes.md has the steps. Do not run \`vow cluster init\`: a new cluster cannot finish"
  echo "the prepared branches. If no database has such branches and the old cluster is no longer needed, uninstall the release,"
  echo "delete its claims, including $backup_claim, and install it again."
}
