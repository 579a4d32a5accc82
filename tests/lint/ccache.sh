# shellcheck shell=bash
# What a test script builds comes from ccache if it was compiled before, though the folder is another each time.
# A script sources this after expect.sh, in the folder that it begins in, and before it changes HOME.
# shellcheck disable=SC2154 # $root and $compiler are the script's
if command -v ccache >/dev/null; then
  CCACHE_DIR=$(ccache --get-config cache_dir)
  export CCACHE_DIR CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=true
  export CMAKE_C_COMPILER_LAUNCHER=ccache CMAKE_CXX_COMPILER_LAUNCHER=ccache
fi

# A g++ for the commands that pages show. They compile and link at once, which ccache would not remember.
compiler=$(command -v "$compiler") # If it is named g++, CMake must still find the real one.
mkdir .bin
cat >.bin/g++ <<END
#!/usr/bin/env bash
exec "$root/tests/lint/compile_then_link" ${CMAKE_CXX_COMPILER_LAUNCHER:-env} "$compiler" "\$@"
END
chmod +x .bin/g++
ln -s g++ .bin/c++
export PATH=$PWD/.bin:$PATH
