pkg_check_modules(libmariadb REQUIRED IMPORTED_TARGET libmariadb)

# The initiator and participant processes that the tests kill.
vow_test_program(matrix_actor SOURCES actor.cc DEPENDS sdk_postgres sdk_mysql sdk_sqlite)

vow_test(sdk_matrix IN databases UNREGISTERED
  SOURCES matrix_test.cc matrix_env.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  RUNS VOW_ACTOR=matrix_actor)

# Each database runs a sample of the cases under the label slow, and all cases under the label full. PgBouncer has no sample.
foreach(database postgres pgbouncer mysql sqlite)
  if(NOT database STREQUAL pgbouncer)
    vow_add_shards(sdk_matrix_${database} 3 slow databases_test sdk_matrix --gtest_filter=*/${database}_*)
  endif()
  add_test(NAME sdk_matrix_${database}_all COMMAND databases_test sdk_matrix --gtest_filter=*/${database}_*
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(sdk_matrix_${database}_all PROPERTIES LABELS full ENVIRONMENT VOW_MATRIX=all)
endforeach()
set(VOW_TEST_ENVIRONMENT VOW_MATRIX=all)
vow_test_on_mysql(sdk_matrix 1 full databases_test sdk_matrix --gtest_filter=*/mysql_*)
