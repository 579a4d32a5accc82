# shellcheck shell=bash
# ./dev nightly [heavy|clients|tracing|package|asan|tsan|headers|clang|tidy|bench]...
# Runs the checks that are too slow for every change: the named ones, or all of them.
#
#   heavy    the tests labelled `full`: all ways to link the installed SDK, and the complete crash matrix
#   clients  all tests of clients in other languages
#   package  the installed SDK with gRPC, and beside a newer fmt and Thrift
#   tracing  the traces of the example shop, with an OpenTelemetry Collector
#   asan     the tests labelled `asan`, with AddressSanitizer and UndefinedBehaviorSanitizer
#   tsan     the tests labelled `tsan`, with ThreadSanitizer
#   headers  every header compiles standalone with GCC and Clang
#   clang    everything compiles with Clang, without unity builds
#   tidy     clang-tidy
#   bench    all benchmarks; the results are written to build/benchmarks.json
#
# A failed check does not stop the others. A table at the end shows each result and duration.

# shellcheck source=tools/dev/steps.sh
source tools/dev/steps.sh

nightly_heavy() { ./dev test --heavy; }
nightly_clients() { ./dev test --clients; }
nightly_package() { ./dev package-test; }
nightly_tracing() { ./dev trace-test; }
nightly_asan() { ./dev test --asan; }
nightly_tsan() { ./dev test --tsan; }
nightly_headers() { ./dev lint headers; }
nightly_clang() { ./dev build clang && build clang bench/all tests/sim/all tests/explore/all; }
nightly_tidy() { ./dev lint tidy; }
nightly_bench() { ./dev bench --json build/benchmarks.json; }

select_checks "heavy clients tracing package asan tsan headers clang tidy bench" "$@"
run_checks nightly
