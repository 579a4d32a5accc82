# shellcheck shell=bash
# ./dev release [archive|debian12|debian13|image|chart|sdks]...
# Builds the named parts of a release, or all of them, into build/dist.
#
#   archive    the relocatable server, as an archive and as a wheel; needs Debian 12
#   debian12   the packages vow and libvow-dev for Debian 12; needs Debian 12
#   debian13   the same for Debian 13; needs Docker
#   image      the container image as an archive; needs Docker
#   chart      the Helm chart; needs Helm, or micromamba to install it
#   sdks       the wheel of the Python SDK, the source of the Go SDK, a Maven repository with the Java SDK, and the
#              npm package of the TypeScript SDK; needs Node.js 20, or micromamba to install it
#
# The files are for this machine's architecture. Vow is compiled twice: in build/release for the first two parts, and in
# Docker for the next two. VOW_BINARY names the binary for the archive, instead of building it.
#
# First checks that the version is the same everywhere. SHA256SUMS covers all files in build/dist. Without arguments, that
# directory is emptied first.

# shellcheck source=tools/dev/languages.sh
source tools/dev/languages.sh
# shellcheck source=tools/dev/maven.sh
source tools/dev/maven.sh

all_parts=(archive debian12 debian13 image chart sdks)
dist=$PWD/build/dist
work=$PWD/build/packaging
version=$(sed -n 's/^project(Vow VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
# The date of all packaged files.
epoch=$(git log -1 --format=%ct 2>/dev/null || date +%s)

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
  expect_version participant-sdk/java/pom.xml "$(sed -n 's|^  <version>\(.*\)</version>|\1|p' participant-sdk/java/pom.xml)"
  expect_version_in participant-sdk/typescript/package.json '  "version": "'
  # The Go module has no version other than its tag.
  for tag in $(git tag --points-at HEAD 'v*' 'participant-sdk/go/v*' 2>/dev/null); do
    expect_version "the tag $tag" "${tag##*v}"
  done
}

# Packs a directory of $work. The archive depends only on the names and the contents of its files.
pack() { # DIRECTORY ARCHIVE
  tar --create --directory "$work" --sort name --mtime "@$epoch" --owner 0 --group 0 --numeric-owner --mode u=rwX,go=rX "$1" |
    gzip --no-name >"$dist/$2"
}

build_in_docker() { # STAGE TAG
  run_logged "building $2" "$work/docker.log" \
    docker build --network host --file docker/Dockerfile --target "$1" --tag "$2" . || exit 1
}

release_archive() {
  local tree=$work/vow-$version
  [ -n "${VOW_BINARY:-}" ] || build release vow || die "the build failed; see the errors above"

  rm -rf "$tree"
  tools/release/bundle "${VOW_BINARY:-build/release/cli/vow}" "$tree"
  tools/release/check-hardening "$tree/bin/vow"
  cp LICENSE CHANGELOG.md "$tree/share/doc/vow"

  pack "vow-$version" "vow-$version-linux-$(uname -m).tar.gz"
  SOURCE_DATE_EPOCH=$epoch tools/release/server-wheel "$tree" "$version" "$dist"
}

release_debian12() {
  build release installed || die "the build failed; see the errors above"
  run_logged "packaging" "$work/debian12.log" \
    env SOURCE_DATE_EPOCH="$epoch" tools/release/debian-packages build/release "$dist" || exit 1
}

# Continues the build of the image. The packages leave the container through a pipe, so that root does not own them.
package_in_docker() {
  docker run --rm --network host --env SOURCE_DATE_EPOCH="$epoch" --volume "$PWD:/repository:ro" vow-build sh -ec '
    exec 3>&1 >&2
    apt-get update
    apt-get install --yes --no-install-recommends debhelper
    cmake --build --preset release --parallel "$(nproc)" --target installed
    mkdir /packages
    /repository/tools/release/debian-packages build/release /packages
    cd /packages
    tar --create *.deb >&3' | tar --extract --directory "$dist"
}

release_debian13() {
  build_in_docker build vow-build
  run_logged "packaging" "$work/debian13.log" package_in_docker || exit 1
}

release_image() {
  build_in_docker vow "vow:$version"
  docker save "vow:$version" | gzip --no-name >"$dist/vow-image-$version-$(uname -m).tar.gz"
}

release_chart() { helm package docker/helm/vow --destination "$dist" >&2; }

release_sdks() {
  local go=$work/vow-go-$version java=$work/vow-java-$version
  # shellcheck disable=SC2119 # no extras
  need_python_sdk
  run_logged "building the wheel" "$work/wheel.log" \
    env SOURCE_DATE_EPOCH="$epoch" "$python_venv/bin/pip" wheel --no-deps --wheel-dir "$dist" participant-sdk/python/ || exit 1

  # The tests need the rest of the repository.
  rm -rf "$go"
  cp -r participant-sdk/go "$go"
  cp LICENSE "$go"
  rm -r "$go/integration"
  find "$go" -name '*_test.go' -delete
  pack "vow-go-$version" "vow-go-$version.tar.gz"

  rm -rf "$java"
  run_maven participant-sdk/java/pom.xml -Dmaven.test.skip -Dmaven.install.skip -DaltDeploymentRepository="release::file://$java" \
    package source:jar-no-fork javadoc:jar deploy:deploy || exit 1
  find "$java" -name 'maven-metadata.xml*' -delete # They have the time of the build.
  cp LICENSE "$java"
  pack "vow-java-$version" "vow-java-$version.tar.gz"

  rm -rf participant-sdk/typescript/dist # It may have the output of deleted sources.
  need_typescript_sdk || exit 1
  run_logged "npm pack" build/npm.log npm pack ./participant-sdk/typescript --pack-destination "$dist" || exit 1
}

need_helm() {
  ! command -v helm >/dev/null || return 0
  need_conda_environment "$PWD/build/helm" kubernetes-helm=4
  PATH=$PWD/build/helm/bin:$PATH
}

# The archive needs the glibc of the system that has built it, or a later one.
need_debian12() { # PART
  [ "$(os_release ID):$(os_release VERSION_ID)" = debian:12 ] ||
    die "the part '$1' must be built on Debian 12; use a container, or name only the other parts"
  need_packages_of "release_$1"
}

need_tools_of() { # PART
  case $1 in
    archive | debian12) need_debian12 "$1" ;;
    debian13 | image) need_docker ;;
    chart) need_helm ;;
    sdks) need_packages_of python java && need_node ;;
  esac
}

parts=("${all_parts[@]}")
[ $# -eq 0 ] || parts=("$@")
for part in "${parts[@]}"; do
  [[ " ${all_parts[*]} " == *" $part "* ]] || usage_error "unknown part '$part'; choose from: ${all_parts[*]}"
done
check_versions
# Report missing tools, and let sudo prompt, before the long builds.
for part in "${parts[@]}"; do need_tools_of "$part"; done

[ $# -gt 0 ] || rm -rf "$dist"
mkdir -p "$dist" "$work"
find "$dist" -type f ! -name "*[-_]${version}[-_.+]*" -delete
for part in "${parts[@]}"; do
  info "building the part '$part'"
  "release_$part"
done
chmod 644 "$dist"/*
(cd "$dist" && sha256sum -- * >"$work/SHA256SUMS" && mv "$work/SHA256SUMS" . && du -h -- *)
report_success "built Vow $version in build/dist" "./dev test release-files"
