# shellcheck shell=bash disable=SC2154  # k8s_test sets the variables
# The scenarios. Except for the first and the last, each starts and ends with three healthy voters under load.

scenario_init() {
  local before pod
  await_start vow-{0,1,2}
  before=$(pod_states)
  log "waiting $init_delay s before vow cluster init"
  sleep "$init_delay"
  check "no pod has restarted" are_unchanged "$before"
  for pod in vow-{0,1,2}; do check "$pod is waiting for the command" prints 'vow cluster init' readiness_of "$pod"; done
}

evict() { # POD
  jq --null-input --arg pod "$1" '{apiVersion: "policy/v1", kind: "Eviction", metadata: {name: $pod}}' |
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename -
}

scenario_scale() {
  local page=docs/runbooks/scale.md before old pod
  before=$(pod_states)
  runbook $page "Add voters"
  check "the cluster has five voters" within 60 has_voters 5
  check "scaling restarted no node" are_unchanged "$before"

  old=$(id_of vow-1)
  runbook docs/runbooks/replace-a-volume.md "Check the majority"
  replace_volume vow-1
  runbook docs/runbooks/replace-a-volume.md "Wait for the replacement"
  check "a new node has replaced vow-1" within 60 is_replaced "$old" 5
  orders_continue "after the replacement"

  runbook $page "Remove voters"
  check "the cluster has three voters" has_voters 3
  kubectl wait pod vow-3 vow-4 --for=delete --timeout=2m >/dev/null
  check "the budget permits one eviction" within 30 prints Success evict vow-0
  check "the budget forbids a second one" prints 'disruption budget' evict vow-1
  orders_continue "during the eviction" 20
  kubectl rollout status statefulset/vow --timeout=5m >/dev/null

  upgrade --set voters=5
  await_start vow-3 vow-4
  for pod in vow-3 vow-4; do
    check "$pod reports its removal and the remedy" within 120 prints VOW-1016 readiness_of "$pod"
  done
  check "the removed nodes have not rejoined" has_voters 3
  replace_volume vow-3
  replace_volume vow-4
  runbook docs/runbooks/replace-a-volume.md "Wait for the replacement"
  check "both join with empty volumes" within 60 has_voters 5
  runbook $page "Remove voters"
  runbook $page "Delete the volumes of removed voters"
  check_books
}

scenario_join() {
  upgrade --set standbys=1 --no-hooks
  await_start vow-standby-0
  check "a node at an undeclared address is rejected" within 120 prints VOW-1011 readiness_of vow-standby-0
  check "a member logs the rejection" within 30 has_logged 'rejected the request of node .* at vow-standby-0'
  admin curl "${as_admin[@]}" "https://$(host_of vow-0):7401/" >/dev/null 2>&1 || true
  check "the peer port rejects and logs a client certificate" within 30 has_logged 'tls_handshake.*does not belong to a node'
  check "the members are unchanged" has_voters 3

  runbook docs/runbooks/scale.md "Add a standby"
  check "the declared standby does not vote" cluster_is 'any(.members[]; .name == "vow-standby-0" and .role == "learner")'
  runbook docs/runbooks/scale.md "Remove a standby"
  check "the standby is removed" has_voters 3
}

has_ended() { [[ $(kubectl get pod "$1" --output 'jsonpath={.status.phase}') =~ Succeeded|Failed ]]; } # POD

scenario_flood() {
  local before
  before=$(pod_states)
  vow cert create-client flood >/dev/null
  kubectl create secret generic flood-tls --from-file=certs/ca.crt --from-file=tls.crt=certs/flood.crt \
    --from-file=tls.key=certs/flood.key >/dev/null
  admin vow grant set cert:flood --role initiator,participant,viewer --serves 'bench-memory*' --uses 'flood,bench-memory*' >/dev/null
  start_pod flood "$VOW_IMAGE" flood-tls bash -c "until [ -x bench ]; do sleep 1; done
    exec ./bench --seconds $flood_time --endpoints $(host_of vow-0):7400,$(host_of vow-1):7400,$(host_of vow-2):7400"
  kubectl exec --stdin flood -- bash -c 'cat >bench.new && chmod +x bench.new && mv bench.new bench' <"$FLOOD_BINARY"
  log "flooding for $flood_time s"
  check "the flood ends" within $((flood_time + 600)) has_ended flood
  log "        $(kubectl logs flood --tail=1)"
  check "the cluster rejected work, and admitted it again" prints Succeeded kubectl get pod flood --output 'jsonpath={.status.phase}'
  check "no pod has restarted" are_unchanged "$before"
  orders_continue "after the flood" 300
  check_books
}

# Acts as the operator: commits a transaction if any database has committed a branch, and otherwise rolls it back.
resolve_branches_in_doubt() {
  local xids xid outcome service
  # A process that received a commit could still apply it after the search.
  kubectl rollout restart deploy/{orders,payments,inventory} >/dev/null
  for service in orders payments inventory; do kubectl rollout status "deploy/$service" --timeout=5m >/dev/null; done
  tools vow recover list --output json >in-doubt.json 2>>commands.txt || true # the status is 2 if it lists anything
  xids=$(jq --raw-output '.transactions[].xid' in-doubt.json | grep .) || die "vow recover list shows no transaction"
  committed_branches >committed.txt
  for xid in $xids; do
    if grep -q "$xid" committed.txt; then outcome=commit; else outcome=rollback; fi
    tools vow recover force-outcome "$xid" "--$outcome" --reason "searched the databases" >>commands.txt 2>&1 ||
      die "vow recover force-outcome: $(tail -n 5 commands.txt)"
    log "        resolved $xid: $outcome"
  done
}
finish_recovery() { tools vow recover finish --holders-stopped --reason "all branches are resolved" >>commands.txt 2>&1; }

scenario_restore() {
  local page=docker/helm/vow/README.md cluster_id prepared backup
  cluster_id=$(cluster .cluster_id)
  runbook $page "Take a backup now"
  backup=$(grep -oE 'vow-[^ /]+\.backup' runbook.txt) || die "the backup Job printed no file name"
  orders_continue "after the backup"
  destroy_volumes vow-{0,1,2}
  # shellcheck disable=SC2034  # check_books reads it
  is_history_lost=true
  prepared=$(prepared_branches)

  runbook $page "Stop all nodes"
  runbook $page "List the backups"
  check "the backup is listed" grep -qF "$backup" runbook.txt
  runbook $page "Restore the first node"
  runbook $page "Start the cluster"
  check "the cluster has three voters again" within 60 has_voters 3
  check "the cluster has kept its id" cluster_is ".cluster_id == $cluster_id"
  log "waiting 45 s for the participants' recovery"
  sleep 45
  check "the branches in doubt stay prepared" are_still_prepared "$prepared"

  resolve_branches_in_doubt
  check "vow recover finish succeeds" within 180 finish_recovery
  orders_continue "after the recovery" 60
  check_books
}

has_one_leader_per_term() { # LOG
  sed -nE 's/.*"node ([0-9]+)[^"]* is the leader of term ([0-9]+).*/\2 \1/p' "$1" | sort -u >leaders.txt
  [ -s leaders.txt ] && [ -z "$(cut -d ' ' -f 1 leaders.txt | uniq -d)" ]
}

# NetworkPolicies are not enforced everywhere, and may spare open connections. This scenario suspends the leader instead,
# and detaches its pod from the StatefulSet and from DNS. A pod with an empty volume then takes over its address.
scenario_partition() {
  local old
  upgrade --set livenessProbe.failureThreshold=100
  kubectl rollout status statefulset/vow --timeout=10m >/dev/null
  orders_continue "after a rolling upgrade"
  old=$(id_of vow-2)
  admin vow cluster transfer-leadership vow-2 --reason test >/dev/null 2>&1 || true # it may be the leader already
  check "vow-2 is the leader" within 30 cluster_is ".leader == \"$old\""

  kubectl get pod vow-2 --output json | jq '{apiVersion, kind, spec, metadata: {name: "replacement", labels: .metadata.labels}}
    | del(.spec.nodeName, .metadata.labels["vow/role"])
    | (.spec.volumes[] | select(.name == "data")) = {name: "data", emptyDir: {}}
    | (.spec.containers[0].env[] | select(.name == "VOW_NODE_NAME")) = {name: "VOW_NODE_NAME", value: "vow-2"}' >replacement.json
  signal_nodes STOP vow-2
  kubectl label pod vow-2 app.kubernetes.io/component- >/dev/null
  kubectl create --filename replacement.json >/dev/null
  orders_continue "without the old leader" 60
  check "a new node replaces the partitioned one" within 300 is_replaced "$old" 3

  signal_nodes CONT vow-2
  check "the old node learns of its removal" within 120 prints VOW-1016 readiness_of vow-2
  orders_continue "after the old node has returned"
  check "the old node stays removed" is_replaced "$old" 3
  { node_logs && kubectl logs vow-2; } >nodes.log
  check "each term had one leader" has_one_leader_per_term nodes.log
  check "every log line is JSON" jq --raw-input 'fromjson | empty' nodes.log

  kubectl delete pod replacement >/dev/null
  replace_volume vow-2
  runbook docs/runbooks/replace-a-volume.md "Wait for the replacement"
  check_books
}

scenario_lose_volumes() {
  local cluster_id prepared pod before service
  cluster_id=$(cluster .cluster_id)
  destroy_volumes vow-1 vow-2
  prepared=$(prepared_branches)
  check "the survivor recommends a restore" within 120 prints VOW-1017 readiness_of vow-0
  log "waiting 45 s for a bootstrap or a rollback that must not happen"
  sleep 45
  for pod in vow-{0,1,2}; do check "$pod is unready" is_unready "$pod"; done
  check "the branches stay prepared" are_still_prepared "$prepared"
  pod=vow-0 runbook docker/helm/vow/README.md "Take a backup of a surviving node"

  destroy_volumes vow-0
  for pod in vow-{0,1,2}; do
    check "$pod waits for vow cluster init" within 120 prints 'vow cluster init' readiness_of "$pod"
  done
  before=$(placed)
  runbook docs/runbooks/install.md "Initialize the cluster"
  check "the new cluster has another id" cluster_is ".cluster_id != $cluster_id"
  kubectl exec --stdin deploy/vow-admin -- bash <docker/setup/grants >/dev/null
  for service in orders payments inventory; do
    check "$service rejects the new cluster" within 120 prints VOW-1018 kubectl logs "deploy/$service"
  done
  check "no order is placed" test "$(placed)" = "$before"
  check "the branches stay prepared" are_still_prepared "$prepared"
}
