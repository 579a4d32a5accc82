# shellcheck shell=bash
# Builds the previous release in build/previous, from the repository's history. The tests of upgrades start from it.

previous_version=0.2.0
previous_commit=a6f7b76f3a29dba297b7eba92cad2bf5519f8880
previous_tree=$PWD/build/previous

need_previous_sources() {
  [ "$(cat "$previous_tree/commit" 2>/dev/null)" != "$previous_commit" ] || return 0
  git cat-file -e "$previous_commit^{commit}" 2>/dev/null ||
    die "this clone lacks the commit of release $previous_version; run 'git fetch --unshallow'"

  rm -rf "$previous_tree"
  mkdir -p "$previous_tree"
  git archive "$previous_commit" | tar --extract --directory "$previous_tree"
  echo "$previous_commit" >"$previous_tree/commit"
}

# The build is unoptimized, which takes a fifth of the time. The upgrade runs under a light load.
need_previous_cpp_programs() {
  need_previous_sources
  info "building release $previous_version"
  (cd "$previous_tree" && VOW_WERROR=OFF build dev vow conformance_bank) ||
    die "cannot build release $previous_version; see the errors above"
}

# Builds its binary and its conformance programs. The one in Python runs from the sources.
need_previous_programs() {
  need_previous_cpp_programs
  (cd "$previous_tree" && mkdir -p build/clients && build_go_program) ||
    die "cannot build the Go program of release $previous_version; see the errors above"
}

# Builds its conformance programs for all five SDKs.
need_previous_sdks() { # PRESET
  need_previous_sources
  need_go
  info "building the SDKs of release $previous_version"
  (
    cd "$previous_tree" && mkdir -p build/clients && build_go_program &&
      build_java_programs vow-conformance && need_typescript_sdk &&
      { [ -n "${VOW_PREVIOUS_CPP_BANK:-}" ] || VOW_WERROR=OFF build "$1" conformance_bank; }
  ) || die "cannot build the SDKs of release $previous_version; see the errors above"
}

# Builds its images, unless Docker has them.
need_previous_images() {
  local target image
  need_previous_sources
  for target in vow shop; do
    image=vow:$previous_version
    [ $target = vow ] || image=vow-shop:$previous_version
    ! docker image inspect "$image" >/dev/null 2>&1 || continue

    run_logged "building $image" "$previous_tree/image.log" \
      docker build --network host --file "$previous_tree/docker/Dockerfile" --target $target --tag "$image" "$previous_tree" || exit 1
  done
}
