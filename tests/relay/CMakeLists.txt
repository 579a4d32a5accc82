vow_test(relay_postponements IN sdk SOURCES postponements_test.cc DEPENDS relay)

vow_test(relay IN databases
  SOURCES relay_test.cc servers_test.cc
  DEPENDS relay sdk_postgres sdk_mysql sdk_sqlite sdk_testing postgres_server mysql_server
  LABELS slow)
vow_test_on_mysql(relay 1 full databases_test relay --gtest_filter=*Mariadb*)
