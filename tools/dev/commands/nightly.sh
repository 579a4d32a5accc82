# shellcheck shell=bash
# ./dev nightly [--changed REV] [--list] [CHECK...]
# Runs the checks that are too slow for every change: the named ones, or all of them.
#
#   --changed REV  run only the checks that cover a file that has changed since this Git revision, such as origin/main;
#                  tools/dev/nightly_paths.sh lists the paths of each check
#   --list         print the selected checks, and run nothing
#
#   release     the test suite with the optimized GCC build, which is shipped
#   heavy       the tests labelled `full`: all ways to link the installed SDK, and the complete crash matrix
#   console     the web console in Chromium
#   clients     all tests of clients in other languages, against the optimized build
#   libraries   the tests of three SDKs with the newest libraries, and the table of supported ones
#   chaos       25 minutes of transfers in every SDK and database, under kills and database failovers
#   agents      20 minutes of the same with two agents; no branch may stay prepared for more than 15 s
#   frameworks  15 minutes and 10,000 transactions through Django, FastAPI, GORM and Asio, under at least 100 kills
#   languages   15 minutes and 5,000 transactions through all five languages, under at least 100 faults
#   messages    15 minutes and 100,000 messages through Kafka and HTTP, under at least 100 faults
#   snapshots   12 minutes, 2,000 snapshots and 20 restored dumps, under kills of services, leaders and databases
#   disaster    12 minutes and 10 losses of all coordinator data, half of them without a backup, among the other faults
#   upgrade     a rolling upgrade from the previous release, a rollback and a second upgrade, under load and kills
#   amplify     15 minutes of requests that are expensive to serve, with kills of the leader
#   patroni     12 minutes and 12 failovers of PostgreSQL under Patroni, behind HAProxy
#   attacks     the latency and the memory of a node under the scripted attacks of amplify
#   openapi     a node accepts the requests that Schemathesis generates from the OpenAPI document
#   package     the installed SDK with gRPC, and beside a newer fmt and Thrift
#   tracing     the traces of the example shop, with an OpenTelemetry Collector
#   asan        the tests labelled `asan`, with AddressSanitizer and UndefinedBehaviorSanitizer
#   tsan        the tests labelled `tsan`, with ThreadSanitizer
#   headers     every header compiles standalone with GCC and Clang
#   plain       everything compiles without unity builds and precompiled headers
#   tidy        clang-tidy
#   newest      the product builds with conda-forge's newest compiler and libraries, and passes a smoke test
#   arm64       the product builds with Debian's cross-compiler, and passes the same test under qemu-user
#   bench       all benchmarks; the results are written to build/benchmarks.json
#
# The checks from chaos to patroni inject faults for two and a half hours together, with random seeds. `./dev chaos report`
# publishes their results. A failed check does not stop the others. A table at the end shows each result and duration.

# shellcheck source=tools/dev/steps.sh
source tools/dev/steps.sh
# shellcheck source=tools/dev/nightly_paths.sh
source tools/dev/nightly_paths.sh

export VOW_WERROR=ON

run_chaos() { ./dev chaos "${@:3}" --seconds $(($2 * 60)) --results "build/chaos/$1.json"; } # NAME MINUTES ARGUMENT...

nightly_release() { ./dev test --release; }
nightly_heavy() { ./dev test --heavy; }
nightly_console() { ./dev test console; }
nightly_clients() { ./dev test --clients --release; }
nightly_libraries() { ./dev test libraries; }
nightly_chaos() { run_chaos bank 25 bank --short-retentions; }
nightly_agents() { run_chaos agents 20 bank --agents --short-retentions; }
nightly_frameworks() { run_chaos frameworks 15 frameworks --short-retentions --commits 10000 --kills 100 --max-pause 25; }
nightly_languages() {
  run_chaos languages 15 languages --short-retentions --commits 5000 --injections 100 --rate 20 --max-pause 25
}
nightly_messages() { run_chaos messages 15 messages --short-retentions --commits 2500 --injections 100; }
nightly_snapshots() { run_chaos snapshots 12 snapshots --short-retentions --snapshots 2000; }
nightly_disaster() { run_chaos disaster 12 disaster --short-retentions --injections 24; } # one round of faults
nightly_upgrade() { ./dev chaos upgrade --results build/chaos/upgrade.json; }
nightly_amplify() { run_chaos amplify 15 amplify --faults leader_kill; }
nightly_patroni() { run_chaos patroni 12 bank --short-retentions --databases patroni --failovers 12 --rate 20; }
nightly_attacks() {
  local suite status=0
  for suite in plaintext tls handshakes tenant; do ./dev chaos amplify --attacks "$suite" || status=1; done
  return "$status"
}
nightly_openapi() { ./dev test openapi; }
nightly_package() { ./dev test package; }
nightly_tracing() { ./dev test tracing; }
nightly_asan() { ./dev test --asan; }
nightly_tsan() { ./dev test --tsan; }
nightly_headers() { ./dev lint headers; }
nightly_plain() { build plain all {bench,tests/sim,tests/explore,tests/api/console,tests/clients/conformance}/all; }
nightly_tidy() { ./dev lint tidy; }
nightly_newest() { ./dev test platforms newest; }
nightly_arm64() { ./dev test platforms arm64; }
nightly_bench() { ./dev bench --json build/benchmarks.json; }

revision='' only_list=false requested=()
while [ $# -gt 0 ]; do
  case $1 in
    --changed)
      [ $# -ge 2 ] || usage_error "--changed needs a Git revision"
      revision=$(git rev-parse --verify --quiet "$2^{commit}") || usage_error "unknown Git revision '$2'"
      shift
      ;;
    --list) only_list=true ;;
    *) requested+=("$1") ;;
  esac
  shift
done

# Add a new check to tools/dev/nightly_paths.sh and to a group in .github/workflows/ci.yml too.
select_checks "release heavy console clients libraries chaos agents frameworks languages messages snapshots disaster upgrade amplify patroni attacks openapi tracing package asan tsan headers plain tidy newest arm64 bench" "${requested[@]}"
if [ -n "$revision" ]; then
  keep_affected_checks "$revision"
  ((${#checks[@]} > 0)) || { info "no selected check covers the changes" && exit 0; }
elif $only_list; then
  printf '%s\n' "${checks[@]}"
fi
! $only_list || exit 0

# Install first, so that sudo does not prompt hours later.
declare -A package_lists=([clients]="test java go python schema_change" [package]=test_package [tracing]="test_tracing go" [headers]=lint_headers
  [asan]="test sanitizers" [tsan]="test sanitizers" [tidy]=lint_tidy [newest]=platform_newest [arm64]=platform_arm64
  [openapi]="test_openapi python" [amplify]=build [attacks]=build [chaos]="chaos go python" [patroni]="chaos chaos_patroni go python"
  [console]=test_console [frameworks]="chaos chaos_frameworks go python" [bench]="bench bench_compare bench_locks java go python"
  [languages]="chaos java go python" [messages]="chaos java go python" [snapshots]="chaos chaos_snapshots java go python"
  [disaster]="chaos go python" [agents]="chaos java go python" [libraries]="test go python" [upgrade]="chaos java go python")
for check in "${checks[@]}"; do
  read -ra lists <<<"${package_lists[$check]:-test}"
  need_packages_of "${lists[@]}"
done

run_checks nightly
