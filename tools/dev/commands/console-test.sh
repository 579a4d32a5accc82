# shellcheck shell=bash
# ./dev console-test [--full] [--filter TEXT] [--pictures]
# Tests the console in Chromium, before real nodes, services and databases that fail.
#
#   --full         also measures: each page with 100,000 open transactions and a million in the history, and the move
#                  to another node. It needs a quiet machine
#   --filter TEXT  runs only the tests whose name has this text
#   --pictures     renews the pictures in docs/pictures
#
# Pictures of all pages are in build/console afterwards.

filter=() pictures=''
while [ $# -gt 0 ]; do
  case $1 in
    --full) export VOW_FULL=1 ;;
    --pictures) pictures=1 ;;
    --filter)
      [ $# -ge 2 ] || usage_error "--filter needs a text"
      filter+=(-k "$2")
      shift
      ;;
    *) usage_error "console-test takes --full, --pictures and --filter TEXT, not '$1'" ;;
  esac
  shift
done

need_packages_of console-test
mkdir -p build/console
if [ ! -f build/console/package/axe.min.js ]; then
  command -v npm >/dev/null || need_packages_of npm
  (cd build/console && tar -xf "$(npm pack --loglevel error axe-core@4.10.3)" package/axe.min.js) ||
    die "the accessibility checker axe-core could not be fetched: npm's words are above"
fi
build release console_service demo || die "the tests could not be built: the compiler's words are above"
# Debian's Selenium is for Debian's Python, whichever other one comes first in PATH.
command -p python3 -B tests/api/console/console_test.py "${filter[@]}" || die "not all of it held: see above"
if [ -n "$pictures" ]; then
  for each in docs/pictures/*.png; do cp "build/console/${each##*/}" "$each"; done
fi
done_with "the console is tested" "./dev demo --watch"
