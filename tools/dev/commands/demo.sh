# shellcheck shell=bash
# ./dev demo [--db sqlite|postgres|mariadb|mysql|mixed] [--polyglot|--without-vow] [--charges xa|reservations] [--seed S] [--watch|--keep|--runs N] [--json FILE]
# Runs a shop of three services while killing services and coordinators, then audits all databases.
#
#   --db KIND        sqlite (default); postgres, mariadb or mysql, on private servers; or mixed: SQLite, PostgreSQL and
#                    MariaDB together; with postgres, mysql and mixed, an agent releases the row of a service that stays down
#   --polyglot       run orders in Go, payments in Python and inventory in C++, and add billing in Java (Spring Boot with
#                    Seata's client) and loyalty in TypeScript, all on PostgreSQL; installs a JDK and Maven, the Python and
#                    npm packages, and Go and Node.js too (with micromamba) if yours are missing or too old
#   --without-vow    first run the shop without Vow, with the same crashes, and compare the results
#   --charges MODE   xa locks an account until the transaction finishes; reservations reserves the amount (TCC)
#   --seed S         seed of the crash schedule; random by default
#   --watch          keep the shop running, with a web page for killing and restarting its processes; Ctrl-C stops it
#                    and runs the audit
#   --keep           leave all processes running for inspection until Ctrl-C
#   --runs N         run N times, rotating through the databases unless --db is given, and verify each result with psql,
#                    mariadb and sqlite3
#   --json FILE      also write the last line of output, a JSON object, to FILE
#
# The databases and logs of the last run are in .demo. The exit status is 0 only if all checks passed.

# shellcheck source=tools/dev/mysql.sh
source tools/dev/mysql.sh
# shellcheck source=tools/dev/languages.sh
source tools/dev/languages.sh
# shellcheck source=tools/dev/maven.sh
source tools/dev/maven.sh

# Builds the Go, Java, Python and TypeScript services, and adds them to `arguments`.
use_polyglot_services() {
  local example=$PWD/examples/order-payment orders=$PWD/build/clients/shop-orders-go
  need_packages_of java go python
  need_go
  need_python_sdk postgres
  need_python_packages "$example/payments-python/requirements.txt" -r "$example/payments-python/requirements.txt"

  info "building the orders service in Go"
  go build -C "$example/orders-go" -o "$orders" . || die "cannot build the orders service; see the errors above"
  info "building the billing service in Java"
  run_maven "$example/billing-java/pom.xml" package || die "cannot build the billing service; see the errors above"
  info "building the loyalty service in TypeScript"
  need_typescript_sdk || exit 1
  need_npm_packages "$example/loyalty-typescript"
  run_logged "building the loyalty service" build/npm.log npm --prefix "$example/loyalty-typescript" run build || exit 1

  PATH=$python_venv/bin:$PATH
  arguments+=(--db postgres --orders "$orders" --payments "$example/payments-python/payments.py")
  arguments+=(--billing "$PWD/build/billing-java/billing.jar" --loyalty "$example/loyalty-typescript/dist/loyalty.js")
}

arguments=()
database='' runs='' polyglot=false
while [ $# -gt 0 ]; do
  case $1 in
    --db | --charges | --seed | --json | --runs)
      [ $# -ge 2 ] || usage_error "$1 needs a value"
      [ "$1" != --db ] || database=$2
      if [ "$1" = --runs ]; then runs=$2; else arguments+=("$1" "$2"); fi
      shift
      ;;
    --polyglot) polyglot=true ;;
    --without-vow | --keep | --watch) arguments+=("$1") ;;
    *) usage_error "unknown option '$1' for demo" ;;
  esac
  shift
done
[[ $database =~ ^(|sqlite|postgres|mariadb|mysql|mixed)$ ]] || usage_error "--db must be sqlite, postgres, mariadb, mysql or mixed, not '$database'"
[[ $runs =~ ^([1-9][0-9]*)?$ ]] || usage_error "--runs must be a positive integer, not '$runs'"
if [ -n "$runs" ]; then
  [[ " ${arguments[*]} " =~ \ --(keep|watch|without-vow|json)\  ]] && usage_error "--runs cannot be combined with${BASH_REMATCH[0]}"
fi
if $polyglot; then
  [ "${database:=postgres}" = postgres ] || usage_error "--polyglot runs only on PostgreSQL, not with --db $database"
  [[ " ${arguments[*]} " != *' --without-vow '* ]] || usage_error "--polyglot cannot be combined with --without-vow"
fi

case $database$runs in
  '' | sqlite) need_packages_of demo ;;
  *) need_packages_of demo_with_servers ;;
esac
case $database$runs in
  mysql* | [1-9]*)
    need_mysql
    [ ! -x build/mysql/mysqld ] || export VOW_MYSQLD=$PWD/build/mysql/mysqld
    ;;
esac
if $polyglot; then use_polyglot_services; fi
build dev demo || die "cannot build the demo; see the errors above"
rm -rf .demo
demo=build/dev/examples/order-payment/demo/demo
if [ -n "$runs" ]; then
  examples/order-payment/demo/repeat "$runs" "$demo" "$PWD/.demo" "${arguments[@]}" || die "the demo failed; the failed run is in .demo"
  report_success "the demo passed $runs times" "./dev demo"
  exit 0
fi
"$demo" --dir "$PWD/.demo" "${arguments[@]}" || die "the demo failed; its logs are in .demo"
report_success "the demo passed" "./dev demo --watch to inject failures yourself, or ./dev demo --without-vow to compare"
