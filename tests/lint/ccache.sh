# shellcheck shell=bash
# Lets a test script's builds hit ccache although its temporary directory differs on every run. Source this file after
# expect.sh, before changing directory or HOME.
# shellcheck disable=SC2154 # the script sets $root and $compiler
if command -v ccache >/dev/null; then
  CCACHE_DIR=$(ccache --get-config cache_dir)
  export CCACHE_DIR CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=true
  export CMAKE_C_COMPILER_LAUNCHER=ccache CMAKE_CXX_COMPILER_LAUNCHER=ccache
fi

# Wraps g++ for the commands in the documentation. They compile and link in one step, which ccache cannot cache.
compiler=$(command -v "$compiler") # Resolve it now, so that CMake does not find the wrapper.
mkdir .bin
cat >.bin/g++ <<END
#!/usr/bin/env bash
exec "$root/tests/lint/compile_then_link" ${CMAKE_CXX_COMPILER_LAUNCHER:-env} "$compiler" "\$@"
END
chmod +x .bin/g++
ln -s g++ .bin/c++
export PATH=$PWD/.bin:$PATH
