# Helper processes that the tests kill, or that crash on purpose.
foreach(program buyer reserver traveller)
  vow_test_program(${program} SOURCES ${program}.cc DEPENDS sdk_postgres sdk_mysql sdk_sqlite)
endforeach()

vow_test(sdk_mixed
  SOURCES mixed_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  LABELS slow)
vow_test_runs(sdk_mixed_test VOW_BUYER buyer)
vow_test_runs(sdk_mixed_test VOW_TRAVELLER traveller)

vow_test(sdk_mixed_actions
  SOURCES actions_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  LABELS slow)
vow_test_runs(sdk_mixed_actions_test VOW_RESERVER reserver)

vow_test(sdk_retry_advice
  SOURCES retry_advice_test.cc
  DEPENDS sdk_mysql sdk_sqlite in_process_cluster mysql_server
  LABELS slow)

vow_test(sdk_stuck_branch
  SOURCES stuck_branch_test.cc
  DEPENDS sdk_postgres in_process_cluster postgres_server
  LABELS slow)
