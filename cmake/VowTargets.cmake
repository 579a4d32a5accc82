# Compiler options, and the functions that define Vow's libraries and tests.
include_guard()

option(VOW_SANITIZE_ADDRESS "Build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(VOW_SANITIZE_THREAD "Build with ThreadSanitizer" OFF)
option(VOW_FUZZ "Build with libFuzzer's coverage instrumentation; requires Clang" OFF)

# Object files contain no absolute paths, so that clones share ccache entries. ccache rewrites paths under CCACHE_BASEDIR
# relative to the build directory, hence the second prefix. Debug builds keep full paths for the debugger. The depend
# mode saves a run of the preprocessor for each cache miss.
find_program(VOW_CCACHE ccache)
if(VOW_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER
      env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_ABSSTDERR=1 CCACHE_DEPEND=1
          CCACHE_SLOPPINESS=pch_defines,time_macros ${VOW_CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
endif()
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  file(RELATIVE_PATH sources_from_build ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}/= -ffile-prefix-map=${sources_from_build}=)
endif()

# GCC starts garbage collection at 128 MB, which nearly every source exceeds. A higher threshold saves 5% of compile time.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=786432>)

# The SDK's packaging renames symbols in object files, which link-time optimization would hide from it. The tested
# configurations never enable it.
if(NOT VOW_BUILD_TESTS)
  add_compile_options(-fno-lto)
endif()

# mold links the many test executables much faster. The shipped binaries use the default linker.
if(VOW_BUILD_TESTS)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold VOW_HAS_MOLD)
endif()

# Sanitizer builds are only for tests, so they compile each library once, with bug injection.
set(VOW_SANITIZED OFF)
if(VOW_SANITIZE_ADDRESS OR VOW_SANITIZE_THREAD)
  set(VOW_SANITIZED ON)
  add_compile_definitions(VOW_BUG_INJECTION)
endif()

if(VOW_SANITIZE_ADDRESS)
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
elseif(VOW_SANITIZE_THREAD)
  add_compile_options(-fsanitize=thread -fno-omit-frame-pointer)
  add_link_options(-fsanitize=thread)
endif()
if(VOW_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# Options of all Vow targets. Warnings are errors only when tests are built, because users may have other compilers or
# optimization levels.
#
# The presets use unity builds, since parsing headers takes half of the compile time. Names in anonymous namespaces must
# therefore be unique within a target. GCC treats the sources of a unity build as headers, hence -Wno-subobject-linkage.
# Clang would report local names that shadow those of other sources in the unit.
add_library(vow_options INTERFACE)
target_include_directories(vow_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(vow_options INTERFACE
  -Wall -Wextra $<$<BOOL:${VOW_BUILD_TESTS}>:-Werror>
  $<IF:$<CXX_COMPILER_ID:GNU>,-Wshadow=local,$<$<NOT:$<BOOL:${CMAKE_UNITY_BUILD}>>:-Wshadow>>
  $<$<AND:$<BOOL:${CMAKE_UNITY_BUILD}>,$<CXX_COMPILER_ID:GNU>>:-Wno-subobject-linkage>)

# `vow_library(raft SOURCES a.cc DEPENDS base storage)` defines vow_raft for the product, and vow_raft_injected for the
# simulators: the same sources with the injectable bugs compiled in, but disabled. SIMULATES marks a part of a simulator,
# which has only the second variant.
function(vow_library name)
  cmake_parse_arguments(ARG "SIMULATES" "" "SOURCES;DEPENDS;LINKS" ${ARGN})
  if(NOT ARG_SIMULATES OR VOW_SANITIZED)
    vow_add_library(${name} "")
  endif()
  if(VOW_SANITIZED)
    add_library(vow_${name}_injected ALIAS vow_${name})
    return()
  endif()
  vow_add_library(${name} _injected)
  target_compile_definitions(vow_${name}_injected PUBLIC VOW_BUG_INJECTION)
  # This variant is built only if a simulator needs it. Tools that read compile_commands.json should see each file once,
  # with the product's options.
  set_target_properties(vow_${name}_injected PROPERTIES EXPORT_COMPILE_COMMANDS ${ARG_SIMULATES} EXCLUDE_FROM_ALL ON)
endfunction()

# Defines one variant of a library from the arguments of vow_library.
macro(vow_add_library name variant)
  set(target vow_${name}${variant})
  add_library(${target} STATIC ${ARG_SOURCES})
  if(VOW_SANITIZED)
    # Sanitizer instrumentation makes GCC report false uses of uninitialized values, even in the standard library.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
  endif()
  target_link_libraries(${target} PUBLIC vow_options ${ARG_LINKS})
  foreach(dependency ${ARG_DEPENDS})
    target_link_libraries(${target} PUBLIC vow_${dependency}${variant})
  endforeach()
endmacro()

# `vow_test_program(buyer SOURCES buyer.cc DEPENDS sdk_sqlite)` defines a test executable. It is not optimized, because
# compiling it takes longer than running it, especially with sanitizers. The libraries under test are still optimized.
# Inline code from headers is not; the package and guide tests compile the public headers as users do.
function(vow_test_program program)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS;LINKS" ${ARGN})
  add_executable(${program} ${ARG_SOURCES})
  target_compile_options(${program} PRIVATE -O0)
  if(VOW_SANITIZE_ADDRESS)
    # Null and alignment checks take a quarter of the compile time. The libraries keep them, and AddressSanitizer still
    # reports null dereferences here.
    target_compile_options(${program} PRIVATE -fno-sanitize=null,alignment)
  endif()
  target_link_options(${program} PRIVATE $<$<BOOL:${VOW_HAS_MOLD}>:-fuse-ld=mold>)
  list(TRANSFORM ARG_DEPENDS PREPEND vow_)
  target_link_libraries(${program} PRIVATE ${ARG_DEPENDS} vow_options ${ARG_LINKS})
endfunction()

# `vow_test(raft SOURCES a_test.cc DEPENDS raft)` defines the executable raft_test and registers it with ctest. LABELS:
#
#   slow     excluded from `./dev test --quick`
#   full     heavy; run only by `./dev test --full` and `./dev nightly`
#   asan     also run with AddressSanitizer and UndefinedBehaviorSanitizer; for parsers, memory management and threads
#   tsan     also run with ThreadSanitizer; for code with threads
#
# The tests in tests/sim and tests/explore also get the label `simulation`, which `./dev test --simulation` selects.
#
# Pure code needs no sanitizer label, because sim_smoke runs it under AddressSanitizer. Tests of whole processes have none.
#
# `SHARDS 3` splits a test that mostly waits into raft_1 to raft_3, which run in parallel.
#
# OPTIMIZED is for CPU-bound tests. Without it the libraries are slow too, because the linker picks the test's unoptimized
# copy of each template instantiation that they share.
function(vow_test name)
  cmake_parse_arguments(ARG "OPTIMIZED" "SHARDS" "SOURCES;DEPENDS;LINKS;LABELS" ${ARGN})
  vow_test_program(${name}_test SOURCES ${ARG_SOURCES} DEPENDS ${ARG_DEPENDS}
    LINKS ${ARG_LINKS} GTest::gmock GTest::gtest_main)
  if(ARG_OPTIMIZED)
    target_compile_options(${name}_test PRIVATE -O1 $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
  endif()
  if(ARG_SHARDS)
    vow_add_shards(${name} ${ARG_SHARDS} "${ARG_LABELS}" ${name}_test)
  else()
    add_test(NAME ${name} COMMAND ${name}_test WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}")
  endif()
endfunction()

# `vow_test_runs(shop_test VOW_BUYER buyer)` builds a helper executable with the test, and passes its path as a macro. The
# path is relative to the source root, where tests run, so that clones share ccache entries.
function(vow_test_runs test macro program)
  add_dependencies(${test} ${program})
  target_compile_definitions(${test} PRIVATE ${macro}="$<PATH:RELATIVE_PATH,$<TARGET_FILE:${program}>,${PROJECT_SOURCE_DIR}>")
endfunction()

# Distributes the cases of a GoogleTest executable over several tests. Their COST makes ctest start them early. An empty
# shard fails.
function(vow_add_shards name shards labels)
  foreach(shard RANGE 1 ${shards})
    math(EXPR index "${shard} - 1")
    add_test(NAME ${name}_${shard} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(${name}_${shard} PROPERTIES LABELS "${labels}" COST 60
      FAIL_REGULAR_EXPRESSION "Running 0 tests"
      ENVIRONMENT "GTEST_TOTAL_SHARDS=${shards};GTEST_SHARD_INDEX=${index};${VOW_TEST_ENVIRONMENT}")
  endforeach()
endfunction()

# Runs an executable's cases again with MySQL instead of MariaDB, if `./dev test` was able to download the server.
function(vow_test_on_mysql name shards labels)
  file(GLOB server CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/build/mysql/mysqld) # may appear after the first build
  if(server)
    list(APPEND VOW_TEST_ENVIRONMENT VOW_MYSQLD=${server})
    vow_add_shards(${name}_on_mysql ${shards} "${labels}" ${ARGN})
  endif()
endfunction()
