# shellcheck shell=bash disable=SC2154  # k8s_test sets the variables
# Installs the previous release by its own documentation, and upgrades it by the current runbook, under load.

upgrade_page=docs/operate/runbooks/upgrade.md

install_previous_release() {
  local root=$previous_tree VOW_IMAGE=$PREVIOUS_VOW_IMAGE SHOP_IMAGE=$PREVIOUS_SHOP_IMAGE
  ln --symbolic --force --no-dereference "$root/docker" docker
  prepare_installation '{suspend: true, maxAge: 24h}'
  runbook docs/operate/runbooks/install.md "Install the chart"
  install_shop
  start_agent
}

nodes_run() { # IMAGE
  [ "$(kubectl get pods --selector "$node_selector" --output 'jsonpath={.items[*].spec.containers[0].image}')" = "$1 $1 $1" ]
}

receipts() { tools curl --silent http://couriers:7500/receipts; }
has_new_receipts() { [ "$(receipts)" != "$1" ]; } # EARLIER_RECEIPTS

check_release() { # IMAGE WHEN
  check "all nodes run $1 $2" nodes_run "$1"
  check "all nodes vote $2" within 60 has_voters 3
  orders_continue "$2"
  check "messages are delivered $2" within 60 has_new_receipts "$(receipts)"
}

scenario_upgrade() {
  [ "${PREVIOUS_VOW_IMAGE%:*}" = "${VOW_IMAGE%:*}" ] || die "PREVIOUS_VOW_IMAGE and VOW_IMAGE may differ only in their tags"
  install_previous_release
  ln --symbolic --force --no-dereference "$root/docker" docker

  tag=${VOW_IMAGE##*:} runbook $upgrade_page Helm
  check_release "$VOW_IMAGE" "after the upgrade"
  runbook $upgrade_page "Roll back"
  check_release "$PREVIOUS_VOW_IMAGE" "after the rollback"
  tag=${VOW_IMAGE##*:} runbook $upgrade_page Helm
  check_release "$VOW_IMAGE" "after the second upgrade"
  check "the upgrade is finalized" prints "cannot be undone" admin vow cluster finalize --reason test
  check "the agent serves payments" within 60 prints 'vow_agent_serving{resource="payments-db"} 1' \
    kubectl exec deploy/vow-agent -- curl --silent http://127.0.0.1:7490/metrics

  helm upgrade shop docker/helm/shop --reuse-values --set "images.vow=$VOW_IMAGE,images.shop=$SHOP_IMAGE" --wait --timeout 10m \
    >>commands.txt 2>&1 || die "the upgrade of the shop: $(tail -n 5 commands.txt)"
  orders_continue "with the new SDK" 60
  check_books
}
