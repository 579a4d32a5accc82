# shellcheck shell=bash
# ./dev release-test
# Tests the files that `./dev release` has built, in a bare Debian 12 container.
#
# Installs the packages and the wheel, runs lintian and the README's first program, and upgrades, removes and purges a
# running node. The container needs the capabilities SYS_ADMIN and NET_ADMIN, because it runs systemd.

[ $# -eq 0 ] || usage_error "release-test takes no arguments"
for pattern in SHA256SUMS 'vow_*.deb' 'libvow-dev_*.deb' 'vow-image-*.tar.gz' '*.tgz' '*.whl'; do
  compgen -G "build/dist/$pattern" >/dev/null || die "build/dist has no $pattern; run './dev release' first"
done
need_docker
(cd build/dist && sha256sum --quiet --check SHA256SUMS) || die "the checksums in build/dist do not match"

image=$(docker load --quiet --input build/dist/vow-image-*.tar.gz | sed 's/^Loaded image: //')
docker run --rm --network none --entrypoint timeout "$image" 60 sh -c \
  'vow serve --insecure & until vow status; do sleep 0.2; done' >build/release-test.log 2>&1 ||
  die "the node in the image $image did not become healthy; see build/release-test.log"

docker run --rm --network host --cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt apparmor=unconfined \
  --tmpfs /run --volume "$PWD:/src:ro" debian:bookworm-slim /src/tests/release/in_container ||
  die "the release test failed; see the output above"
report_success "the release test passed"
