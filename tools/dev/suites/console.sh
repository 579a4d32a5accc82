# shellcheck shell=bash
# ./dev test console [--release|--full] [--filter TEXT] [--pictures]
# Tests the web console in Chromium against real nodes, services and databases, with injected failures.
#
#   --release      test the optimized build
#   --full         also time each page with 100,000 open transactions and a million in the history, and the failover
#                  to another node; uses the optimized build, and needs an idle machine
#   --filter TEXT  run only the tests whose name contains TEXT
#   --pictures     update the screenshots in docs/pictures
#
# Screenshots of all pages are written to build/console, and the logs to build/clients/logs/console.

filter=() pictures='' preset=dev
while [ $# -gt 0 ]; do
  case $1 in
    --release) preset=release ;;
    --full) export VOW_FULL=1 && preset=release ;;
    --pictures) pictures=1 ;;
    --filter)
      [ $# -ge 2 ] || usage_error "--filter needs a value"
      filter+=(-k "$2")
      shift
      ;;
    *) usage_error "unknown option '$1' for test console" ;;
  esac
  shift
done

need_packages_of test_console
mkdir -p build/console
if [ ! -f build/console/package/axe.min.js ]; then
  command -v npm >/dev/null || need_packages_of npm
  (cd build/console && tar -xf "$(npm pack --loglevel error axe-core@4.10.3)" package/axe.min.js) ||
    die "cannot download the accessibility checker axe-core; see the errors above"
fi
export VOW_BUILD_DIR=build/$preset VOW_BINARY=$PWD/build/$preset/cli/vow
build "$preset" console_service demo || die "cannot build the console tests; see the errors above"
# Debian's Selenium package needs Debian's Python, which may not be the first one in PATH. It needs its full path too:
# Python otherwise searches PATH for itself, and loads the standard library of the first one that it finds.
PYTHONPATH=$PWD/tests/clients /usr/bin/python3 -B -W ignore -m unittest discover -v -s tests/api/console \
  -p '*_test.py' "${filter[@]}" || die "the console tests failed; see the output above"
if [ -n "$pictures" ]; then
  for picture in docs/pictures/*.png; do cp "build/console/${picture##*/}" "$picture"; done
fi
report_success "the console tests passed" "./dev demo --watch"
