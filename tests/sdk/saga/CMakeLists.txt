vow_test(sdk_sagas
  SOURCES sagas_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite cell_in_process postgres_server mysql_server
  LABELS slow)
