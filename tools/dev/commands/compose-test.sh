# shellcheck shell=bash
# ./dev compose-test
# Tests docker/compose.yaml: checks its access control, places orders during crashes, and audits the result.
#
# Builds the images vow and vow-shop first. Images that cannot be pulled are replaced by temporary ones built from Debian
# packages. Containers, networks and volumes have unique names and are removed afterwards.

[ $# -eq 0 ] || usage_error "compose-test takes no arguments"
has_tools() {
  command -v docker && command -v curl && command -v sqlite3 && { command -v docker-compose || docker compose version; }
}
has_tools >/dev/null 2>&1 || need_packages_of compose-test
(source tools/dev/commands/image.sh) || exit
tests/docker/compose_test || die "the Compose test failed; see the output above"
report_success "the Compose test passed" "docker compose -p vow -f docker/compose.yaml up -d"
