# shellcheck shell=bash
# A checkout of its own, with the program as it is built already, for tests that run ./dev cluster; it is stopped at the
# end. To be sourced with the program's path as $1, after which expectations follow (tests/lint/expect.sh).

# `./dev cluster` has its ports, so these tests take turns with those of other clones too.
[ -n "${VOW_HAS_CLUSTER_PORTS:-}" ] ||
  VOW_HAS_CLUSTER_PORTS=1 exec flock --close "${TMPDIR:-/tmp}/vow-cluster-ports.$UID" "$0" "$@"

vow_built=$(realpath "$1")
# shellcheck source=tests/lint/expect.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lint/expect.sh"

cp -r "$root/dev" "$root/tools" .
mkdir -p build/release/coordinator/cli
cp "$vow_built" build/release/coordinator/cli/vow
printf 'build() { :; }\nneed_packages_of() { :; }\n' >>tools/dev/presets.sh
trap './dev cluster stop >stopped 2>&1 || true; rm -rf "$work_dir"' EXIT
