# shellcheck shell=bash
# Configures and builds the presets of CMakePresets.json, each in build/PRESET.

# Prints the number of parallel jobs. A compiler process rarely needs more than 1.5 GB, but memory may be the limit.
build_jobs() {
  local memory limit jobs
  memory=$(sed -n 's/^MemAvailable: *\([0-9]*\) kB/\1/p' /proc/meminfo)
  limit=$(cat /sys/fs/cgroup/memory.max 2>/dev/null || echo max)
  [ "$limit" = max ] || ((limit / 1024 >= memory)) || memory=$((limit / 1024))
  jobs=$((memory / 1500000))
  ((jobs <= $(nproc))) || jobs=$(nproc)
  echo $((jobs > 0 ? jobs : 1))
}

# Ninja reconfigures after changes to CMake files, but not after changes to the presets.
configure() { # PRESET
  local build=build/$1
  [ "$build/build.ninja" -nt CMakePresets.json ] && return
  mkdir -p "$build"
  info "configuring $1"
  run_logged "configuring $1" "$build/configure.log" cmake --preset "$1"
}

build() { # PRESET [TARGET...]
  local targets=("${@:2}")
  configure "$1" || return
  ((${#targets[@]} == 0)) || targets=(--target "${targets[@]}")
  cmake --build --preset "$1" --parallel "$(build_jobs)" "${targets[@]}" >&2
}
