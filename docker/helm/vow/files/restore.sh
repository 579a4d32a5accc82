# shellcheck shell=bash disable=SC2154  # the template vow.script sets the variables
# Writes the restored cluster to the volume of the first voter, and keeps the volume's previous data.

data=$VOW_NODE_DATA
# `helm rollback` or a GitOps tool may create this Job again after the restored cluster has made decisions.
done_marker=$data.restored-by-${HOSTNAME%-*}

await_stopped_nodes() {
  # DNS may still list pods that have just stopped.
  while has_nodes; do
    ((SECONDS < 180)) || fail "Nothing was changed, because nodes are still running. Stop their pods or machines."
    sleep 2
  done
}

# Sets `cluster_id` to the cluster that must be restored. It stays empty if neither the values nor the volume name one.
select_cluster() {
  cluster_id=${cluster_id:-$(recorded_cluster)}
  [[ $cluster_id != *,* ]] || fail "Nothing was changed: there are backups of the clusters $cluster_id. Set restore.clusterId."

  matches_record "$cluster_id" ||
    fail "Nothing was changed: restore.clusterId is $cluster_id, but the claim $backup_claim belongs to cluster $(recorded_cluster)." \
      "If that cluster has taken the place of the lost one, do not restore it." \
      "Follow \"Replace a cluster that was created by mistake\" in docs/operate/kubernetes.md."
}

# Prints the intact source with the most recent state. The newest file may be from a node that was behind.
latest_source() {
  local source state
  for source in /backups/*.backup "$data"; do
    [ -f "$source" ] || [ -e "$source/node" ] || continue
    if state=$(vow backup verify "$source" ${cluster_id:+--cluster-id "$cluster_id"} --output json 2>/dev/null); then
      echo "$(json_number time_ms <<<"$state") $(json_number index <<<"$state") $source"
    else
      echo "Skipping $source, which has no intact state of this cluster." >&2
    fi
  done | sort -k 1,1n -k 2,2n | tail -n 1 | cut -d ' ' -f 3-
}

# Sets `source_flags` to the flags of `vow backup restore` that select the source.
select_source() {
  local latest
  case $from in
    latest)
      latest=$(latest_source)
      [ -n "$latest" ] || fail "Nothing was changed: the claim $backup_claim has no usable backup." \
        "If there is no copy elsewhere, set restore.from=empty and restore.clusterId=${cluster_id:-ID}."
      source_flags=(--from "$latest")
      ;;
    empty)
      latest=$(latest_source)
      [ -z "$latest" ] || fail "Nothing was changed: $latest has a state of this cluster. Set restore.from=latest."
      source_flags=(--empty)
      ;;
    *)
      [ -e "$from" ] || fail "Nothing was changed: $from does not exist. The claim $backup_claim has these files:" "$(ls -l)"
      source_flags=(--from "$from")
      ;;
  esac
}

# Replaces the data only after the restore has succeeded.
restore() {
  local time
  time=$(date --utc +%Y%m%dT%H%M%SZ)
  echo "Restoring with ${source_flags[*]}."
  VOW_NODE_DATA=$data.new-$time vow backup restore "${source_flags[@]}" ${cluster_id:+--cluster-id "$cluster_id"} \
    ${min_token:+--min-token "$min_token"} --reason "$reason"

  [ ! -e "$data" ] || mv --verbose "$data" "$data.replaced-$time"
  mv "$data.new-$time" "$data"
  touch "$done_marker"
  sync "$(dirname "$data")"
}

if [ -e "$done_marker" ]; then
  echo "Nothing was changed, because this restore was already performed. To restore again, change restore.reason."
  exit
fi

cd /backups || exit
await_stopped_nodes
select_cluster
select_source
restore
echo "Continue with \"Start the cluster\" in the section Restore of docs/operate/kubernetes.md."
