# shellcheck shell=bash disable=SC2154  # the template vow.script sets the variables
# Brings the cluster in line with the values. Every step is idempotent, because the Job may run again at any time.

timeout_seconds=300

retry() { # COMMAND...
  until "$@"; do
    ((SECONDS < timeout_seconds)) || exit 1
    sleep 2
  done
}

# Empty volumes look the same before the installation and after a disaster. Only the record and the time tell them apart.
require_first_installation() {
  if has_earlier_cluster; then
    fail "No cluster was created: all voters are empty, but the claim $backup_claim belongs to cluster $(recorded_cluster)." \
      "$(explain_restore)"
  fi

  if [ -z "$initialize_before" ] || (($(date +%s) >= $(date --date "$initialize_before" +%s))); then
    fail "No cluster was created: all voters are empty, and this is an upgrade, or initializeBefore is not set or has passed." \
      "If a cluster has lost its volumes, restore it. The section Restore of docs/operate/kubernetes.md has the steps." \
      "Only if this release never had a cluster, uninstall it, and install it with initializeBefore set to a time within the next day."
  fi
}

# Sets `cluster_id` once the cluster has a leader. Initializes the cluster if that is permitted.
await_cluster() {
  local address
  until cluster_id=$(running_cluster); do
    if are_voters_empty; then
      require_first_installation
      vow cluster init --timeout 30s --reason "$reason" && continue
    fi

    if ((SECONDS >= timeout_seconds)); then
      echo "The cluster has no leader:"
      vow cluster members || true
      for address in ${VOW_ENDPOINTS//,/ }; do echo "$address: $(readiness_of "$address")"; done
      exit 1
    fi
    sleep 1
  done
}

# This precedes the grants, so that no service can use a cluster that is not recorded.
record_cluster() {
  if ! matches_record "$cluster_id"; then
    fail "The nodes run cluster $cluster_id, but the claim $backup_claim belongs to cluster $(recorded_cluster). No grant was applied." \
      "If that cluster has lost its volumes, set stopped=true, and then bring it back." \
      "$(explain_restore)"
  fi
  [ ! -s "$record" ] || return 0

  echo "$cluster_id" >"$record.new"
  sync "$record.new"
  mv "$record.new" "$record"
  sync /backups
}

apply_grants() { vow grant apply - --reason "$reason" <<<"$grants"; }

await_cluster
record_cluster
echo "The cluster's ID is $cluster_id."

retry vow cluster members set --voters "$voters" ${standbys:+--standbys "$standbys"} --reason "$reason"
retry apply_grants
if $takes_backups && ! has_backups; then retry vow backup save /backups; fi
