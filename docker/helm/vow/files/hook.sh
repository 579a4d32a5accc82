# shellcheck shell=bash disable=SC2154  # the template vow.script sets the variables
# Checks the cluster before an upgrade or a rollback, and removes members before their pods are deleted.

exit_if_voters_are_empty() {
  are_voters_empty || return 0
  $requires_cluster || exit 0
  fail "The upgrade was not started, because all voters are empty. No cluster was created." \
    "If the cluster has lost its volumes, restore it with the values restore.from=latest and restore.reason=TEXT." \
    "The section Restore of docs/operate/kubernetes.md has the steps, also for a cluster without a backup." \
    "Only if this release never had a cluster, uninstall it, and install it with initializeBefore set to a time within the next day."
}

# The wait outlasts the time for which DNS caches the address of a replaced pod.
require_health() {
  local health
  until health=$(vow cluster status 2>&1); do
    exit_if_voters_are_empty
    ((SECONDS < 50)) || fail "$health" \
      "The upgrade was not started, because restarting a voter could cost the cluster its quorum." \
      "Repair the cluster, or set upgradeHook.requireHealthy=false. If the majority is lost, see the section Restore of docs/operate/kubernetes.md."
    sleep 2
  done
}

if ! has_nodes; then
  echo "No node is running, so the members are unchanged."
  exit
fi

if $is_restore; then
  cluster_id=$(running_cluster) || exit 0
  fail "The restore was not started, because cluster $cluster_id has a leader, and a restore would lose its recent decisions." \
    "To replace its state nevertheless, also set stopped=true."
fi

exit_if_voters_are_empty
if $requires_health; then require_health; fi
vow cluster members set --voters "$voters" ${standbys:+--standbys "$standbys"} --wait "$timeout" --reason "$reason"
