# shellcheck shell=bash
# Configures and builds the presets of CMakePresets.json, each in build/PRESET.

# Prints the number of parallel jobs. A compiler process needs up to 2 GB, so memory may be the limit.
build_jobs() {
  local memory limit jobs
  memory=$(sed -n 's/^MemAvailable: *\([0-9]*\) kB/\1/p' /proc/meminfo)
  limit=$(cat /sys/fs/cgroup/memory.max 2>/dev/null || echo max)
  [ "$limit" = max ] || ((limit / 1024 >= memory)) || memory=$((limit / 1024))
  jobs=$((memory / 2000000))
  ((jobs <= $(nproc))) || jobs=$(nproc)
  echo $((jobs > 0 ? jobs : 1))
}

# Ninja reconfigures after changes to CMake files, but not after changes to the presets or to VOW_WERROR. A build directory
# keeps its last VOW_WERROR while the variable is unset, because changing it recompiles everything.
is_configured() { # BUILD_DIR
  [ "$1/build.ninja" -nt CMakePresets.json ] && grep -q "^VOW_WERROR:BOOL=${VOW_WERROR:-}" "$1/CMakeCache.txt"
}

configure() { # PRESET
  local build=build/$1
  is_configured "$build" && return

  mkdir -p "$build"
  info "configuring $1"
  run_logged "configuring $1" "$build/configure.log" cmake --preset "$1" ${VOW_WERROR:+"-DVOW_WERROR=$VOW_WERROR"}
}

build() { # PRESET [TARGET...]
  local targets=("${@:2}")
  ((${#targets[@]} == 0)) || targets=(--target "${targets[@]}")
  mkdir -p "build/$1"

  # Two builds in one directory would overwrite each other's files.
  {
    flock --nonblock 9 || { info "waiting for another build in build/$1" && flock 9; }
    configure "$1" &&
      with_progress "building $1" cmake --build --preset "$1" --parallel "$(build_jobs)" "${targets[@]}"
  } 9>"build/$1/lock"
}

# Builds a program and exports its path, unless the variable already names one.
need_program() { # VARIABLE PRESET PATH
  [ -z "${!1:-}" ] || return 0
  build "$2" "$3" && export "$1=$PWD/build/$2/$3"
}
need_vow() { need_program VOW_BINARY "$1" cli/vow; } # PRESET
need_cpp_bank() { need_program VOW_CPP_BANK "$1" tests/clients/conformance/conformance_bank; } # PRESET

# Runs a Ninja build, and shows one line of progress instead of a line for each step. Diagnostics pass through.
with_progress() { # LABEL COMMAND...
  { NINJA_STATUS='[%f/%t] ' "${@:2}" 2>&1 && echo '[done]'; } | show_progress "$1" >&2
  return "${PIPESTATUS[0]}"
}

# A terminal's line is rewritten after each step. A log's line grows after each tenth of the steps.
show_progress() { # LABEL, Ninja's output on standard input
  local line finished total=0 start=$SECONDS tenths=0 is_line_open=false
  while IFS= read -r line; do
    case $line in
      *'] Re-checking globbed'* | *'] Re-running CMake'* | '-- '* | 'ninja: no work'* | 'ninja: Entering'*) continue ;;
      '[done]') # Ninja's count can end below its total
        ((total > 0)) || continue
        line="[$total/$total] "
        ;;
    esac

    if ! [[ $line =~ ^\[([0-9]+)/([0-9]+)\]\  ]]; then
      ! $is_line_open || echo
      is_line_open=false
      printf '%s\n' "$line"
      continue
    fi

    finished=${BASH_REMATCH[1]} total=${BASH_REMATCH[2]}
    if [ -t 1 ]; then
      printf '\r%s: %d%% (%d of %d steps), %s\e[K' "$1" $((finished * 100 / total)) "$finished" "$total" \
        "$(duration $((SECONDS - start)))"
      is_line_open=true
    elif ((finished * 10 / total > tenths)); then
      tenths=$((finished * 10 / total))
      $is_line_open || printf '%s:' "$1"
      printf ' %d%%' $((tenths * 10))
      is_line_open=true
    fi
  done
  ! $is_line_open || echo
}
