# shellcheck shell=bash disable=SC2154  # k8s_test sets the variables
# The scenarios that destroy the volumes of all nodes.

chart_page=docs/operate/kubernetes.md
install_page=docs/operate/runbooks/install.md

# Follows the shop's steps after a restore. The branches must have stayed prepared until then.
recover_shop() { # CLUSTER_ID PREPARED_BRANCHES
  local page=docker/helm/shop/README.md
  check "the cluster has three voters again" within 60 has_voters 3
  check "the cluster has kept its ID" cluster_is ".cluster_id == $1"

  runbook $page "Restart the participants"
  check "the branches in doubt stay prepared" are_still_prepared "$2"
  admin vow recover resolve --output json >plan.json 2>>commands.txt || true # it lacks a database and the confirmations
  check "the admin pod finds them in the databases" grep -q '"xid"' plan.json

  runbook $page "Resolve the transactions"
  runbook $page "Leave recovery mode"
  orders_continue "after the recovery" 60
  is_history_lost=true check_books
}

render_and_apply() { helm template vow docker/helm/vow --values values.yaml "$@" 2>>commands.txt | kubectl apply --filename - >>commands.txt; }
# Runs the runbook's commands with further values.
apply_values() { # HELM_FLAG...
  local extra_values=("${extra_values[@]}" "$@")
  runbook $install_page "Install from rendered templates"
}

# Installs Vow without Helm's releases and without backups, in a namespace of its own.
scenario_templates() {
  local cluster_id prepared
  prepare_installation '{enabled: false}'
  check "the templates are applied" render_and_apply
  kubectl wait job --selector app.kubernetes.io/component=setup --for=condition=complete --timeout=5m >/dev/null
  install_shop
  cluster_id=$(cluster .cluster_id)

  check "they are applied with another number of voters" render_and_apply --set voters=5
  check "the cluster has five voters" within 180 has_voters 5
  apply_values
  check "the cluster has three voters" within 60 has_voters 3

  destroy_volumes vow-{0,1,2}
  prepared=$(prepared_branches)
  apply_values
  check "a repetition names the lost cluster and the remedy" grep -q "restore.from=empty, restore.clusterId=$cluster_id" runbook.txt
  check "it creates no cluster" are_voters_empty

  apply_values --set restore.from=empty,restore.clusterId=$((cluster_id ^ 1)),restore.reason=test
  check "a restore under another ID is rejected" grep -q "Nothing was changed.* belongs to cluster $cluster_id" runbook.txt
  apply_values --set "restore.from=empty,restore.clusterId=$cluster_id,restore.reason=test"
  check "an empty state is restored" grep -q 'Continue with' runbook.txt
  apply_values --set "restore.from=empty,restore.clusterId=$cluster_id,restore.reason=test"
  check "the same Job does not restore twice" grep -q 'already performed' runbook.txt

  apply_values
  check "the grants are applied again" has_grant cert:orders
  recover_shop "$cluster_id" "$prepared"
}

scenario_restore() {
  local cluster_id prepared backup
  cluster_id=$(cluster .cluster_id)
  runbook $chart_page "Take a backup now"
  backup=$(grep -oE 'vow-[^ /]+\.backup' runbook.txt) || die "the backup Job printed no file name"
  upgrade --set-json 'grants.token:later={"roles": ["viewer"]}' --wait --wait-for-jobs
  orders_continue "after the backup"

  destroy_volumes vow-{0,1,2}
  prepared=$(prepared_branches)
  check "an upgrade names the remedy" prints restore.from=latest helm upgrade vow docker/helm/vow --reuse-values
  check "it creates no cluster" are_voters_empty

  runbook $chart_page "Restore without a backup"
  check "an empty restore is rejected while a backup exists" within 180 prints 'Set restore.from=latest' job_log restore

  # The restore must also work without any claim of a node.
  kubectl delete job --selector app.kubernetes.io/component=restore >/dev/null
  kubectl delete pvc data-vow-{0,1,2} >/dev/null
  runbook $chart_page "Restore the first node"
  check "the latest backup is restored" grep -qF "Restoring with --from /backups/$backup" runbook.txt
  runbook $chart_page "Start the cluster"
  check "a grant that the backup lacks is applied again" has_grant token:later
  recover_shop "$cluster_id" "$prepared"
  # shellcheck disable=SC2034  # check_books reads it
  is_history_lost=true
}

# Installs the chart with the values of the first installation. The output is in install.txt.
install_again() { helm install vow docker/helm/vow --values values.yaml "$@" >install.txt 2>&1; } # HELM_FLAG...

has_failed_setup() { kubectl wait job --selector app.kubernetes.io/component=setup --for=condition=failed --timeout=1s >/dev/null; }

scenario_lose_volumes() {
  local cluster_id prepared pod before service
  cluster_id=$(cluster .cluster_id)
  destroy_volumes vow-1 vow-2
  prepared=$(prepared_branches)
  check "the survivor recommends a restore" within 120 prints VOW-1017 readiness_of vow-0
  pod=vow-0 runbook $chart_page "Take a backup of a surviving node"
  for pod in vow-{0,1,2}; do check "$pod is unready" is_unready "$pod"; done

  # The time in initializeBefore has not passed, so only the backup volume prevents a new cluster.
  destroy_volumes vow-0
  before=$(placed)
  helm uninstall vow --wait --cascade foreground >>commands.txt
  check "a repeated installation fails" fails install_again --atomic --wait-for-jobs --timeout 90s --set "initializeBefore=$(in_hours 1)"
  check "it names the lost cluster" grep -q "belongs to cluster $cluster_id" install.txt
  check "it names the remedy" grep -q restore.from=latest install.txt

  # Without that volume, only the time prevents it.
  kubectl delete pvc vow-backups >/dev/null
  install_again --set "initializeBefore=$(in_hours -1)"
  check "a late installation says why it creates no cluster" within 180 prints 'has passed' job_log setup
  check "neither has created a cluster" are_voters_empty

  upgrade --set "initializeBefore=$(in_hours 1)" --no-hooks
  check "an upgrade creates no cluster, even in time" within 120 has_failed_setup
  check "the voters are still empty" are_voters_empty

  helm uninstall vow --wait --cascade foreground >>commands.txt
  install_again --wait --wait-for-jobs --set "initializeBefore=$(in_hours 1)"
  check "a deliberately created cluster has another ID" cluster_is ".cluster_id != $cluster_id"
  for service in orders payments inventory; do
    check "$service rejects the new cluster" within 120 prints VOW-1018 kubectl logs "deploy/$service"
  done
  check "no order is placed" test "$(placed)" = "$before"
  check "the branches stay prepared" are_still_prepared "$prepared"

  runbook $chart_page "Replace a cluster that was created by mistake"
  upgrade --set "stopped=true,restore.from=empty,restore.clusterId=$cluster_id,restore.reason=test"
  check "the lost cluster can replace the new one" within 240 prints 'Continue with' job_log restore
  kubectl wait job --selector app.kubernetes.io/component=restore --for=condition=complete --timeout=1m >/dev/null
  check "the other voters cannot start with their old data" prints 'from before the restore' \
    helm upgrade vow docker/helm/vow --reuse-values --set restore.from=,stopped=false
  runbook $chart_page "Start the cluster"
  recover_shop "$cluster_id" "$prepared"
}
