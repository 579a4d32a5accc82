# The functions that define test programs and register tests with ctest.
include_guard()

# `vow_test_program(buyer SOURCES buyer.cc DEPENDS sdk_sqlite)` defines an executable for tests. It is not optimized in any
# preset, because compiling it takes longer than running it.
#
# OPTIMIZED keeps the preset's optimization, for CPU-bound code. Without it the libraries are slow too, because the linker
# picks the program's unoptimized copy of each template instantiation that they share.
function(vow_test_program program)
  cmake_parse_arguments(ARG "OPTIMIZED" "" "SOURCES;DEPENDS;LINKS;PRECOMPILED" ${ARGN})
  add_executable(${program} ${ARG_SOURCES})
  set_target_properties(${program} PROPERTIES VOW_PRECOMPILED "${ARG_PRECOMPILED}")
  if(VOW_OPTIMIZED AND NOT ARG_OPTIMIZED)
    target_compile_options(${program} PRIVATE -O0)
  endif()

  list(TRANSFORM ARG_DEPENDS PREPEND vow_)
  target_link_libraries(${program} PRIVATE ${ARG_DEPENDS} vow_options ${ARG_LINKS})
  target_link_options(${program} PRIVATE $<$<BOOL:${VOW_HAS_MOLD}>:-fuse-ld=mold>)
endfunction()

# `vow_test_executable(state)` defines the GoogleTest executable state_test, to which vow_test() adds sources. There is one
# for each layer, because every translation unit spends seconds on the same templates. The other arguments are those of
# vow_test_program().
function(vow_test_executable name)
  # The table from which tests/support/test_main.cc selects the cases of one test.
  set(owners ${CMAKE_CURRENT_BINARY_DIR}/${name}_owners.c)
  file(GENERATE OUTPUT ${owners} CONTENT
    "const char* const vow_case_owners = \"$<JOIN:$<TARGET_PROPERTY:${name}_test,VOW_CASE_OWNERS>, >\";\n")
  set_source_files_properties(${owners} PROPERTIES SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)

  vow_test_program(${name}_test ${ARGN} SOURCES ${owners} DEPENDS test_main PRECOMPILED gtest)
endfunction()

# `vow_test(txn IN state SOURCES votes_test.cc DEPENDS txn)` adds the sources to state_test, and registers the test `txn`,
# which runs their cases with the command `state_test txn`. LABELS:
#
#   slow     excluded from `./dev test --quick`
#   full     heavy; run only by `./dev test --full` and `./dev verify`
#   asan     also run with AddressSanitizer and UndefinedBehaviorSanitizer; for parsers, memory management and threads
#   tsan     also run with ThreadSanitizer; for code with threads
#
# The tests in tests/sim and tests/explore also get the label `simulation`, which `./dev test --simulation` selects.
# Pure code needs no sanitizer label, because sim_smoke runs it under AddressSanitizer. Tests of whole processes have none.
#
# `SHARDS 3` splits a long test into txn_1 to txn_3, which run in parallel.
#
# `RUNS VOW_BUYER=buyer` builds another executable with the test, and passes its path as a macro.
#
# `INSTANCES InSqlite` claims the parameterized cases with this prefix, if several tests share their source.
#
# UNREGISTERED leaves the registration to the caller.
function(vow_test name)
  cmake_parse_arguments(ARG "UNREGISTERED" "IN;SHARDS;INSTANCES" "SOURCES;DEPENDS;LINKS;LABELS;RUNS" ${ARGN})
  set(executable ${ARG_IN}_test)

  # A sanitizer build compiles only the tests that it runs.
  if(NOT VOW_SANITIZED OR VOW_SANITIZER_LABEL IN_LIST ARG_LABELS)
    list(TRANSFORM ARG_DEPENDS PREPEND vow_)
    target_link_libraries(${executable} PRIVATE ${ARG_DEPENDS} ${ARG_LINKS})
    vow_test_runs(${executable} ${ARG_RUNS})

    foreach(source ${ARG_SOURCES})
      cmake_path(ABSOLUTE_PATH source NORMALIZE)
      target_sources(${executable} PRIVATE ${source})
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
      set_property(TARGET ${executable} APPEND PROPERTY VOW_CASE_OWNERS ${source} ${name})
    endforeach()
    if(ARG_INSTANCES)
      set_property(TARGET ${executable} APPEND PROPERTY VOW_CASE_OWNERS ${ARG_INSTANCES}/ ${name})
    endif()
  endif()

  if(ARG_SHARDS)
    vow_add_shards(${name} ${ARG_SHARDS} "${ARG_LABELS}" ${executable} ${name})
  elseif(NOT ARG_UNREGISTERED)
    add_test(NAME ${name} COMMAND ${executable} ${name} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}")
  endif()
endfunction()

# `vow_test_runs(shop_test VOW_BUYER=buyer)` builds other executables with a target, and passes their paths as macros. The
# paths are relative to the source root, where tests run.
function(vow_test_runs target)
  foreach(assignment ${ARGN})
    string(REGEX MATCH "^(.+)=(.+)$" _ ${assignment})
    add_dependencies(${target} ${CMAKE_MATCH_2})
    target_compile_definitions(${target} PRIVATE
      ${CMAKE_MATCH_1}="$<PATH:RELATIVE_PATH,$<TARGET_FILE:${CMAKE_MATCH_2}>,${PROJECT_SOURCE_DIR}>")
  endforeach()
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
