# shellcheck shell=bash
# ./dev release [packages|image|chart|wheel]...
# Builds the named parts of a release, or all of them, into build/dist.
#
#   packages  the Debian packages vow and libvow-dev; build them on Debian 12
#   image     the container image as an archive, from the package vow in build/dist; needs Docker
#   chart     the Helm chart; needs Helm, or micromamba to install it
#   wheel     the Python SDK
#
# First checks that the version is the same everywhere. SHA256SUMS covers all files in build/dist. Without arguments, that
# directory is emptied first.

# shellcheck source=tools/dev/languages.sh
source tools/dev/languages.sh

dist=$PWD/build/dist
work=$PWD/build/packaging
version=$(sed -n 's/^project(Vow VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)

expect_version() { # PLACE FOUND
  [ "$2" = "$version" ] || die "$1 has the version '$2', but CMakeLists.txt has $version; make them agree"
}
expect_version_in() { expect_version "$1" "$(sed -nE "s/^$2([0-9][^\" ]*).*/\1/p; T; q" "$1")"; } # FILE PREFIX

check_versions() {
  local tag
  expect_version_in CHANGELOG.md '## '
  expect_version_in docker/helm/vow/Chart.yaml 'version: '
  expect_version_in docker/helm/vow/Chart.yaml 'appVersion: '
  expect_version_in docker/helm/shop/Chart.yaml 'version: '
  expect_version_in docker/helm/shop/values.yaml '  shop: vow-shop:'
  expect_version_in docker/helm/shop/values.yaml '  vow: vow:'
  expect_version_in participant-sdk/python/pyproject.toml 'version = "'
  # The Go module has no version other than its tag.
  for tag in $(git tag --points-at HEAD 'v*' 'participant-sdk/go/v*' 2>/dev/null); do
    expect_version "the tag $tag" "${tag##*v}"
  done
}

check_binaries() { # DIRECTORY_OF_PACKAGE_ROOTS
  local headers property
  headers=$(readelf --wide --dynamic --program-headers "$1/vow/usr/bin/vow")
  for property in 'Flags:.* PIE' GNU_RELRO BIND_NOW 'GNU_STACK.* RW '; do
    grep -q "$property" <<<"$headers" || die "vow is not hardened: readelf does not show '$property'"
  done
  for property in __stack_chk_fail __memcpy_chk; do
    grep -q "$property" "$1/vow/usr/bin/vow" || die "vow is not hardened: it does not use $property"
  done
  ! grep -E 'RPATH|RUNPATH' <<<"$headers" || die "vow has a library search path"
  ! LC_ALL=C grep -rlP "(?<![\w./-])\Q$PWD\E/" "$1"/{vow,libvow-dev} || die "these files contain the build path"
}

release_packages() {
  local date
  need_packages_of release_packages
  build release installed || die "the build failed; see the errors above"
  rm -rf "$work/source" "$work"/*.deb build/release/install_manifest*.txt
  cp -r tools/release "$work/source"
  cp CHANGELOG.md "$work/source/NEWS"
  # The files in the packages get this date too.
  date=$(git log -1 --format=%cD 2>/dev/null || date --rfc-email)
  printf 'vow (%s) stable; urgency=medium\n\n  * Release %s; NEWS.gz lists the changes.\n\n -- %s  %s\n' \
    "$version" "$version" "$(sed -n 's/^Maintainer: //p' tools/release/debian/control)" "$date" \
    >"$work/source/debian/changelog"
  run_logged "packaging" "$work/packages.log" \
    env --chdir "$work/source" VOW_BUILD="$PWD/build/release" DEB_RULES_REQUIRES_ROOT=no debian/rules binary || exit 1
  check_binaries "$work/source/debian"
  mv "$work"/*.deb "$dist"
}

# Adds the package's binary to the Dockerfile's stage `coordinator`, so that the server is compiled only once.
release_image() {
  local package
  package=$dist/vow_${version}_$(dpkg --print-architecture).deb
  [ -f "$package" ] || die "the image needs $package; run './dev release packages' first"
  rm -rf "$work/image"
  dpkg-deb --extract "$package" "$work/image"
  printf 'FROM vow-base:%s\nCOPY usr/bin/vow /usr/local/bin/vow\n' "$version" >"$work/image/Dockerfile"
  run_logged "building the base image" "$work/image.log" \
    docker build --network host -f docker/Dockerfile --target coordinator -t "vow-base:$version" . || exit 1
  run_logged "building the image" "$work/image.log" docker build -t "vow:$version" "$work/image" || exit 1
  docker run --rm --network none "vow:$version" version >&2 || die "vow does not run in the image; build it on Debian 12"
  docker save "vow:$version" | gzip --no-name >"$dist/vow-image-$version.tar.gz"
}

release_chart() { helm package docker/helm/vow --destination "$dist" >&2; }

release_wheel() {
  # shellcheck disable=SC2119 # no extras
  need_python_sdk
  run_logged "building the wheel" "$work/wheel.log" \
    "$python_venv/bin/pip" wheel --no-deps --wheel-dir "$dist" participant-sdk/python/ || exit 1
}

parts=${*:-packages image chart wheel}
for part in $parts; do
  declare -F "release_$part" >/dev/null || usage_error "unknown part '$part'; choose from: packages image chart wheel"
done
check_versions
# Report missing tools before the long build.
[[ $parts != *image* ]] || need_docker
[[ $parts != *wheel* ]] || need_packages_of python # now, so that sudo does not prompt after a long build
if [[ $parts == *chart* ]] && ! command -v helm >/dev/null; then
  need_conda_environment "$PWD/build/helm" kubernetes-helm=4
  PATH=$PWD/build/helm/bin:$PATH
fi

[ $# -gt 0 ] || rm -rf "$dist"
mkdir -p "$dist" "$work"
find "$dist" -type f ! -name "*[-_]${version}[-_.]*" -delete
for part in packages image chart wheel; do
  [[ $parts == *$part* ]] || continue
  info "building the $part"
  "release_$part"
done
chmod 644 "$dist"/*
(cd "$dist" && sha256sum -- * >"$work/SHA256SUMS" && mv "$work/SHA256SUMS" . && du -h -- *)
report_success "built Vow $version in build/dist" "./dev release-test"
