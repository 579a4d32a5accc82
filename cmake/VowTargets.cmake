# One target per folder. `vow_library(raft SOURCES a.cc DEPENDS base storage)` makes the library vow_raft for the
# product and, for simulators, vow_raft_injected: the same sources with planted bugs compiled in (all of them off). With
# SIMULATES it is a part of a simulator itself, and there is only the second one.
include_guard()

option(VOW_SANITIZE_ADDRESS "Build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(VOW_SANITIZE_THREAD "Build with ThreadSanitizer" OFF)

# Objects do not name the folder that they were built in, so that ccache finds in every clone what another one compiled.
# ccache passes paths below CCACHE_BASEDIR relative to the build's folder, hence the second prefix. Builds for a debugger
# keep the whole path of their sources.
find_program(VOW_CCACHE ccache)
if(VOW_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER
      env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_ABSSTDERR=1 CCACHE_SLOPPINESS=pch_defines,time_macros ${VOW_CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
endif()
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  file(RELATIVE_PATH sources_from_build ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR})
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}/= -ffile-prefix-map=${sources_from_build}=)
endif()

# GCC collects its garbage from 128 MB on, which nearly every source needs. This saves a twentieth of its time.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=786432>)

# There are a hundred programs of tests, and mold links them much faster. What is shipped is linked as anywhere else.
if(VOW_BUILD_TESTS)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold VOW_HAS_MOLD)
endif()

# Sanitized builds are for tests alone: they compile each source once, with planted bugs.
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

# What every target of ours has: the root as include path, and no warning left. Who builds Vow to use it may have a
# compiler that we do not know, or optimize as we do not: there a warning stays one. The presets compile several sources
# of a target at a time (CMAKE_UNITY_BUILD), since reading headers takes half of the time. So two sources of a target may not
# have different things of the same name in their anonymous namespaces, which GCC takes for those of headers there.
add_library(vow_options INTERFACE)
target_include_directories(vow_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(vow_options INTERFACE
  -Wall -Wextra $<$<BOOL:${VOW_BUILD_TESTS}>:-Werror>
  $<IF:$<CXX_COMPILER_ID:GNU>,-Wshadow=local,-Wshadow>
  $<$<AND:$<BOOL:${CMAKE_UNITY_BUILD}>,$<CXX_COMPILER_ID:GNU>>:-Wno-subobject-linkage>)

# Larger units compile faster as a whole, and slower after one change: they are for what nobody builds after each line.
function(vow_compile_in_large_units target)
  if($CACHE{CMAKE_UNITY_BUILD})
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 12)
  endif()
endfunction()

function(vow_library name)
  cmake_parse_arguments(ARG "SIMULATES" "" "SOURCES;DEPENDS;LINKS" ${ARGN})
  if(NOT ARG_SIMULATES OR VOW_SANITIZED)
    vow_add_library(${name} "")
  endif()
  if(VOW_SANITIZED)
    add_library(vow_${name}_injected ALIAS vow_${name})
    vow_compile_in_large_units(vow_${name})
    return()
  endif()
  vow_add_library(${name} _injected)
  target_compile_definitions(vow_${name}_injected PUBLIC VOW_BUG_INJECTION)
  vow_compile_in_large_units(vow_${name}_injected)
  # Built only where a simulator needs it. Tools that read the compile commands should see each file once, as the
  # product has it.
  set_target_properties(vow_${name}_injected PROPERTIES EXPORT_COMPILE_COMMANDS ${ARG_SIMULATES} EXCLUDE_FROM_ALL ON)
endfunction()

# One variant of a library, by the arguments of vow_library.
macro(vow_add_library name variant)
  set(target vow_${name}${variant})
  add_library(${target} STATIC ${ARG_SOURCES})
  if(VOW_SANITIZED)
    # GCC takes what sanitizers add to the code for uses of uninitialized values, even inside the standard library.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
  endif()
  target_link_libraries(${target} PUBLIC vow_options ${ARG_LINKS})
  foreach(dependency ${ARG_DEPENDS})
    target_link_libraries(${target} PUBLIC vow_${dependency}${variant})
  endforeach()
endmacro()

# A program of tests: `vow_test_program(buyer SOURCES buyer.cc DEPENDS sdk_sqlite)`. It is compiled longer than it runs,
# above all with sanitizers. Libraries that it tests are optimized all the same; headers are as it is, and are compiled as
# they are shipped by the tests of the package and of the guide.
function(vow_test_program program)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS;LINKS" ${ARGN})
  add_executable(${program} ${ARG_SOURCES})
  target_compile_options(${program} PRIVATE -O0)
  if(VOW_SANITIZE_ADDRESS)
    # Checking every pointer for null and alignment takes a quarter of the compile time. The libraries have these checks, and
    # AddressSanitizer reports an access through a null pointer here too.
    target_compile_options(${program} PRIVATE -fno-sanitize=null,alignment)
  endif()
  target_link_options(${program} PRIVATE $<$<BOOL:${VOW_HAS_MOLD}>:-fuse-ld=mold>)
  vow_compile_in_large_units(${program})
  list(TRANSFORM ARG_DEPENDS PREPEND vow_)
  target_link_libraries(${program} PRIVATE ${ARG_DEPENDS} vow_options ${ARG_LINKS})
endfunction()

# `vow_test(raft SOURCES a_test.cc DEPENDS raft)` makes the test program raft_test and names it to ctest. `LABELS` may be
#
#   slow     not in quick runs
#   full     heavy: only in full runs
#   asan     run once more with AddressSanitizer and UndefinedBehaviorSanitizer: what parses, handles memory or has threads
#   tsan     run once more with ThreadSanitizer: what has threads
#
# Left out with sanitizers are pure parts that run inside the simulator there (sim_smoke), and whole processes.
#
# `SHARDS 3` splits a test that mostly waits into three that run side by side: raft_1 to raft_3.
#
# `OPTIMIZED` is for a test that mostly computes. Otherwise even the libraries run slowly in it: of each template that
# both use, the linker takes the test's copy.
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

# `vow_test_runs(shop_test VOW_BUYER buyer)` builds a program that a test starts, and gives the test its path as a macro.
# Tests run in the root of the sources. The path begins there, so that ccache finds the test's objects in every clone.
function(vow_test_runs test macro program)
  add_dependencies(${test} ${program})
  target_compile_definitions(${test} PRIVATE ${macro}="$<PATH:RELATIVE_PATH,$<TARGET_FILE:${program}>,${PROJECT_SOURCE_DIR}>")
endfunction()

# The cases of a program of GoogleTest, dealt out among so many tests. They begin first, as they take longest.
# One that is dealt no case fails.
function(vow_add_shards name shards labels)
  foreach(shard RANGE 1 ${shards})
    math(EXPR index "${shard} - 1")
    add_test(NAME ${name}_${shard} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(${name}_${shard} PROPERTIES LABELS "${labels}" COST 60
      FAIL_REGULAR_EXPRESSION "Running 0 tests"
      ENVIRONMENT "GTEST_TOTAL_SHARDS=${shards};GTEST_SHARD_INDEX=${index};${VOW_TEST_ENVIRONMENT}")
  endforeach()
endfunction()

# Runs a program's cases once more, with MySQL's own server in the place of MariaDB's, if `./dev test` could fetch it.
function(vow_test_on_mysql name shards labels)
  file(GLOB server CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/build/mysql/mysqld) # it may come after the first build
  if(server)
    list(APPEND VOW_TEST_ENVIRONMENT VOW_MYSQLD=${server})
    vow_add_shards(${name}_on_mysql ${shards} "${labels}" ${ARGN})
  endif()
endfunction()
