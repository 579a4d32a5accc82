vow_test(sdk_rows IN databases
  SOURCES deadlocks_test.cc fences_test.cc rows_test.cc parameters_test.cc self_deadlock_test.cc shared_calls_test.cc
    messages_test.cc write_skew_test.cc snapshots_test.cc locked_tables_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  LABELS slow)
vow_test_on_mysql(sdk_rows 1 full databases_test sdk_rows --gtest_filter=*Mariadb*:AcrossDatabases*)

vow_test(sdk_mistakes IN databases
  SOURCES mistakes_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  LABELS slow asan tsan)
vow_test_on_mysql(sdk_mistakes 1 slow databases_test sdk_mistakes --gtest_filter=*Mariadb*)
