# shellcheck shell=bash disable=SC2154  # k8s_test sets the variables
# Installs the example shop, keeps it under load, and inspects its databases with their own tools.

customers=3
initial_stock=1000000
initial_balance=10000000
is_history_lost=false

install_shop() {
  local page=docker/helm/shop/README.md
  echo "images: {vow: '$VOW_IMAGE', shop: '$SHOP_IMAGE', postgres: '$POSTGRES_IMAGE', mariadb: '$MARIADB_IMAGE'}" >shop-values.yaml
  runbook $page "Create the credentials"
  runbook $page "Install the shop"
  runbook $page "Place an order"
  check "a saga reserves a courier" within 60 prints '"courier"' tools curl --silent http://orders:7500/orders/o-1
  start_pod load "$VOW_IMAGE" none bash -c "$(<"$root/tests/docker/kubernetes/load")" load $customers $initial_stock $initial_balance
  orders_continue "after the installation" 60
}

start_agent() {
  runbook docker/helm/shop/README.md "Start the agent"
  check "the agent delivers the payment's message" within 60 prints '"ada"' tools curl --silent http://couriers:7500/receipts
}

tools() { kubectl exec deploy/shop-tools -- "$@"; }
in_postgres() { kubectl exec deploy/postgres -- psql -U shop -d payments -Atc "$1"; }
in_mariadb() { kubectl exec deploy/mariadb -- mariadb -ushop -pshop -Nse "$1" inventory; }
in_sqlite() {
  kubectl exec deploy/orders -- python3 -c '
import sqlite3, sys
for row in sqlite3.connect("/var/lib/vow/orders.db", timeout=30).execute(sys.argv[1]): print(*row)' "$1"
}

placed() { kubectl exec load -- cat placed | wc -l; }
has_placed() { (($(placed) >= $1)); }
orders_continue() { check "orders are placed $1" within "${2:-30}" has_placed $(($(placed) + 15)); } # WHEN [SECONDS]

prepared_branches() { { in_postgres 'SELECT gid FROM pg_prepared_xacts' && in_mariadb 'XA RECOVER' | cut -f 4; } | sort; }
has_prepared_branches() { [ -n "$(prepared_branches)" ]; }
are_still_prepared() { [ -n "$1" ] && ! grep -vxFf <(prepared_branches) <<<"$1"; } # BRANCHES

are_customers_paused() { (($(kubectl exec load -- ls | grep -c '^paused-') == customers)); }
audit() { tools vow audit >audit.txt 2>&1 || { cat audit.txt && false; }; }

check_books() {
  local in_stock in_accounts sold revenue
  kubectl exec load -- touch pause
  check "every customer learns the outcome of the last order" within 90 are_customers_paused
  check "no branch stays prepared" within 90 fails has_prepared_branches
  in_stock=$(in_mariadb "SELECT SUM(quantity) FROM item WHERE name <> 'tea'")
  in_accounts=$(in_postgres "SELECT SUM(balance + reserved) FROM account WHERE owner <> 'ada'")
  read -r sold revenue < <(in_sqlite "SELECT SUM(quantity), SUM(amount) FROM purchase WHERE id <> 'o-1'")
  check "stock is conserved ($sold sold)" test $((in_stock + sold)) = $((customers * initial_stock))
  check "money is conserved ($revenue revenue)" test $((in_accounts + revenue)) = $((customers * initial_balance))
  # After a restore, an order that no database has committed is rolled back even if its customer saw a commit.
  $is_history_lost || check "exactly the confirmed orders are recorded" \
    cmp <(in_sqlite "SELECT id FROM purchase WHERE id <> 'o-1'" | sort) <(kubectl exec load -- sort placed | sort)
  check "vow audit passes" audit
  kubectl exec load -- bash -c 'rm pause && sleep 1 && rm -f paused-*'
}
