# shellcheck shell=bash
# ./dev test compose
# Tests docker/compose.yaml: checks its access control, places orders during crashes, restores a lost cluster, and upgrades.
#
# Builds the images vow and vow-shop of this release and of the previous one first. Images that cannot be pulled are replaced
# by temporary ones built from Debian packages.
# Containers, networks and volumes have unique names and are removed afterwards.
#
# The file needs Compose 2. Debian 12 has only 1.29, so there it is installed from conda-forge in build/compose, which
# needs micromamba.

[ $# -eq 0 ] || usage_error "test compose takes no arguments"
has_compose() { docker compose version >/dev/null 2>&1; }
has_tools() { command -v curl && command -v sqlite3 && has_compose; }
has_tools >/dev/null || need_packages_of test_compose
if ! has_compose; then
  need_conda_environment "$PWD/build/compose" docker-compose=2.26.1 # the version of Debian 13
  PATH=$PWD/build/compose/bin:$PATH
fi

(source tools/dev/commands/image.sh --previous) || exit
tests/docker/compose_test || die "the Compose test failed; see the output above"
report_success "the Compose test passed" "read docs/operate/containers.md"
