# Helper processes that the tests kill, or that crash on purpose.
foreach(program buyer reserver traveller)
  vow_test_program(${program} SOURCES ${program}.cc DEPENDS sdk_postgres sdk_mysql sdk_sqlite)
endforeach()

vow_test(sdk_mixed IN databases
  SOURCES actions_test.cc mixed_test.cc retry_advice_test.cc stuck_branch_test.cc
  DEPENDS sdk_postgres sdk_mysql sdk_sqlite in_process_cluster postgres_server mysql_server
  RUNS VOW_BUYER=buyer VOW_TRAVELLER=traveller VOW_RESERVER=reserver
  LABELS slow)
set_tests_properties(sdk_mixed PROPERTIES COST 50)
