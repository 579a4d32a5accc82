# shellcheck shell=bash
# Shared setup of the package tests. Installs the SDK from an existing build into $static and $shared, and starts a
# coordinator. Both installations are moved afterwards, to verify that they are relocatable.
#
# Source this file with the arguments BUILD_DIR COMPILER.
build_dir=$(realpath "$1") compiler=$2
# shellcheck source=tests/lint/expect.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lint/expect.sh"
# shellcheck source=tests/lint/ccache.sh
source "$root/tests/lint/ccache.sh"
here=$root/tests/package
export CXX=$compiler

# Prints the code block in this language from a section of docs/develop/cpp/linking.md.
documented_block() { # HEADING LANGUAGE
  awk -v heading="## $1" -v fence='```'"$2" '
    /^## / { within = $0 == heading }
    /^```$/ { inside = 0 }
    inside { print }
    within && $0 == fence { inside = 1 }' "$root/docs/develop/cpp/linking.md"
}

build_consumer() { # DIRECTORY [CMAKE_ARGUMENT...]
  cmake -S "$1" -B "$1/build" -G Ninja "${@:2}" && cmake --build "$1/build" -- -j2
}

runs() { # DESCRIPTION PROGRAM
  local data
  data=$(mktemp -d "$work_dir/data.XXXX")
  equals "the output of $1" "${2##*/}: ok" "$("$2" "$data" 2>&1)"
}

# Prints the symbols of libraries that an application's fmt or Thrift could bind to, or that could bind to those.
unisolated_symbols() { nm --quiet "$@" | grep -E '6apache6thrift|3fmt[0-9]v[0-9]' | head -n 5 || true; }

# Builds shop.cc with the documented find_package project, and runs it.
check_find_package() { # PREFIX
  local kind=${1##*/}
  mkdir "find-$kind" && cp "$here/shop.cc" "find-$kind"
  documented_block find_package cmake >"find-$kind/CMakeLists.txt"
  accepts "find_package, $kind" build_consumer "find-$kind" -DCMAKE_PREFIX_PATH="$1" -DCMAKE_CXX_VISIBILITY_PRESET=hidden
  runs "find_package, $kind" "find-$kind/build/shop"
}

stop_coordinator() { kill "$coordinator" && wait "$coordinator"; true; }
start_coordinator() {
  mkdir -p coordinator
  "$work_dir/installed/program/bin/vow" serve --node.data coordinator/data --client.listen 127.0.0.1:0 \
    --peer.listen 127.0.0.1:0 --http.listen 127.0.0.1:0 >coordinator/log 2>&1 </dev/null &
  coordinator=$!
  trap 'stop_coordinator; rm -rf "$work_dir"' EXIT
  eventually grep -q 'serving clients on' coordinator/log || { cat coordinator/log && return 1; }
  VOW_ENDPOINTS=$(sed -nE 's/.*serving clients on ([0-9.:]+).*/\1/p; T; q' coordinator/log)
  export VOW_ENDPOINTS
}

install_component() { # COMPONENT NAME
  cmake --install "$build_dir" --component "$1" --prefix "$work_dir/installed/$2"
}

if grep -q '^VOW_SDK_SHARED:BOOL=ON' "$build_dir/CMakeCache.txt"; then
  components=(sdk-static sdk)
else
  components=(sdk sdk-shared)
fi
accepts "installing the coordinator" install_component coordinator program
accepts "installing the static library" install_component "${components[0]}" static
accepts "installing the shared library" install_component "${components[1]}" shared
mkdir moved && mv installed/static installed/shared moved/
# shellcheck disable=SC2034 # used by the tests
static=$work_dir/moved/static shared=$work_dir/moved/shared

start_coordinator
