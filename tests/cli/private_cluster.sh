# shellcheck shell=bash
# Sets up a private checkout with the prebuilt binary for tests that run ./dev cluster, and stops the cluster
# on exit. Source it with the binary's path as $1. It loads tests/lint/expect.sh.

# `./dev cluster` uses fixed ports, so these tests are serialized across clones.
[ -n "${VOW_HAS_CLUSTER_PORTS:-}" ] ||
  VOW_HAS_CLUSTER_PORTS=1 exec flock --close "${TMPDIR:-/tmp}/vow-cluster-ports.$UID" "$0" "$@"

vow_built=$(realpath "$1")
# shellcheck source=tests/lint/expect.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lint/expect.sh"

cp -r "$root/dev" "$root/tools" .
mkdir -p build/release/cli
cp "$vow_built" build/release/cli/vow
printf 'build() { :; }\nneed_packages_of() { :; }\n' >>tools/dev/presets.sh
trap './dev cluster stop >stopped 2>&1 || true; rm -rf "$work_dir"' EXIT
