# shellcheck shell=bash
# ./dev test tracing
# Tests tracing with the example shop, opentelemetry-cpp and an OpenTelemetry Collector.
#
# Debian 12 has neither. The first run installs the library from conda-forge, for which it needs micromamba, and builds
# the collector with Go, which also comes from conda-forge if it is missing. Both remain in build/tracing.

[ $# -eq 0 ] || usage_error "unknown option '$1' for test tracing"
need_packages_of test_tracing
work=$PWD/build/tracing
mkdir -p "$work"

need_conda_environment "$work/opentelemetry" libopentelemetry-cpp=1.21.0 libopentelemetry-cpp-headers=1.21.0
if [ ! "$work/collector/otelcol" -nt tests/tracing/builder.yaml ]; then
  command -v go >/dev/null || { need_conda_environment "$work/go" go-nocgo && PATH=$work/go/bin:$PATH; }
  info "building the collector"
  run_logged "building the collector" "$work/collector.log" env CGO_ENABLED=0 \
    go run go.opentelemetry.io/collector/cmd/builder@v0.165.0 --config tests/tracing/builder.yaml || exit 1
fi

./dev install --prefix "$work/vow"
run_logged "configuring the shop" "$work/shop.log" cmake -G Ninja -S examples/order-payment -B "$work/shop" \
  -DCMAKE_PREFIX_PATH="$work/vow" -DSHOP_OPENTELEMETRY="$work/opentelemetry" || exit 1
cmake --build "$work/shop" --parallel "$(build_jobs)" --target shop-orders shop-inventory shop-payments ||
  die "cannot build the shop; see the errors above"
python3 -B tests/tracing/collector_test.py --verbose || die "the tracing tests failed; the logs are in build/clients/logs/tracing"
report_success "the tracing tests passed" "read docs/develop/tracing.md"
