# Imported targets are visible only in the directory that finds them.
pkg_check_modules(libmariadb REQUIRED IMPORTED_TARGET libmariadb)

# A real MariaDB server for tests.
vow_library(mysql_server
  SOURCES ${CMAKE_SOURCE_DIR}/tests/support/mysql_server.cc
  DEPENDS base
  LINKS PkgConfig::libmariadb)

vow_test(mysql_server IN adapters
  SOURCES ${CMAKE_SOURCE_DIR}/tests/support/mysql_server_test.cc
  DEPENDS mysql_server
  LABELS slow)

vow_test(sdk_mysql IN adapters
  SOURCES actions_test.cc detach_test.cc reuse_test.cc one_phase_test.cc duplicate_test.cc check_test.cc phase_two_test.cc loss_test.cc pool_test.cc record_test.cc xa_branch_test.cc ${action_contracts}
  INSTANCES InMariadb
  DEPENDS sdk_mysql sdk_testing mysql_server
  LABELS slow asan
  SHARDS 2)
vow_test_on_mysql(sdk_mysql 2 slow adapters_test sdk_mysql)
