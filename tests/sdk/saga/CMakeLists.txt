vow_test(sdk_sagas IN databases
  SOURCES sagas_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  LABELS slow)

vow_test(sdk_saga_replay IN sdk SOURCES replay_test.cc step_identity_test.cc DEPENDS sdk_testing LABELS asan tsan)
