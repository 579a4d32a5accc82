vow_test(sdk_poco IN sdk
  SOURCES poco_test.cc serve_test.cc
  DEPENDS sdk_poco in_process_cluster
  LABELS asan
  SHARDS 2)

# A second instance of the payment service.
vow_test_program(payments_process SOURCES payments_process.cc DEPENDS sdk_poco sdk_postgres sdk_mysql sdk_sqlite)

vow_test(sdk_charge_once IN databases
  SOURCES charge_once_test.cc forward_test.cc
  DEPENDS sdk_poco sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  RUNS VOW_PAYMENTS=payments_process
  LABELS slow
  SHARDS 3)
