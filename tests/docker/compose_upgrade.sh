# shellcheck shell=bash disable=SC2034,SC2154  # compose_test defines the variables
# The last scenario of compose_test: a new stack of the previous release is upgraded by the runbook, under load.

# Updates the stack's directory in place, as a checkout does, so that only changed services are recreated.
switch_to() { # TREE IMAGE
  cp -r "$1/docker" "$work"
  export VOW_IMAGE=$2
}

nodes_run() { # VERSION
  local node
  for node in coordinator-{1,2,3}; do reports "$1" compose exec -T "$node" vow version || return; done
}

# Returns whether the samples of a metric that were scraped after the last runbook add up to 1.
#
# The runbook replaces the agent, and then restarts Prometheus. Prometheus ends a series only when it sees the target fail
# or disappear, so a restart before that leaves the old agent's last value visible, by default for five minutes. A plain sum
# would be 1 before the new agent has been scraped, and 2 afterwards.
has_one_since_runbook() { query_equals "sum($1 and timestamp($1) > $runbook_end)" 1; } # SELECTOR

replace_release() { # TREE IMAGE VERSION
  local before
  switch_to "$1" "$2"
  runbook Compose docs/operate/runbooks/upgrade.md
  runbook_end=$(date +%s.%N)

  before=$(placed)
  check "all nodes run $3" nodes_run "$3"
  check "orders are placed on $3" within 30 has_placed $((before + 50))
  check "Prometheus sees one active relay on $3" within 60 has_one_since_runbook 'vow_relay_active{cluster="vow"}'
}

test_upgrade() {
  local before version
  version=$(docker run --rm --network none vow version --output json | sed -nE 's/.*"version": *"([^"]*)".*/\1/p')
  compose down --volumes --remove-orphans --timeout 5 >/dev/null
  rm "$work"/placed-* "$work"/responses-*

  compose_file=$work/docker/compose.yaml
  switch_to "$previous_tree" "vow:$previous_version"
  export SHOP_IMAGE=vow-shop:$previous_version
  compose up -d --wait "${services[@]}" >/dev/null || die "compose up of $previous_version: $(tail -n 5 "$work/compose.txt")"
  stock_shop
  start_customers
  check "orders are placed on $previous_version" within 30 has_placed 50

  replace_release . vow "$version"
  replace_release "$previous_tree" "vow:$previous_version" "$previous_version"
  replace_release . vow "$version"
  check "the upgrade is finalized" reports "cannot be undone" cli cluster finalize --reason test
  check "the agent serves payments" within 30 has_one_since_runbook 'vow_agent_serving{resource="payments-db"}'

  unset SHOP_IMAGE
  check "the services are deployed with the new SDK" compose up -d --wait "${services[@]}"
  before=$(placed)
  check "orders are placed with the new SDK" within 30 has_placed $((before + 50))
  stop_customers
  verify_books
}
