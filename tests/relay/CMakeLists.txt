vow_test(sdk_relay_postponements IN sdk SOURCES postponements_test.cc DEPENDS sdk)

vow_test(sdk_relay IN databases
  SOURCES relay_test.cc servers_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite sdk_testing postgres_server mysql_server
  LABELS slow)
vow_test_on_mysql(sdk_relay 1 full databases_test sdk_relay --gtest_filter=*Mariadb*)
