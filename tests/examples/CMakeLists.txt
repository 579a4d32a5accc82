# Runs examples/sagas and examples/seata. The examples are not built with sanitizers.
if(NOT VOW_BUILD_EXAMPLES OR VOW_SANITIZED)
  return()
endif()

find_package(Poco REQUIRED COMPONENTS Foundation JSON Net)

vow_test(saga_examples IN process
  SOURCES sagas_test.cc
  DEPENDS demo_processes rest_service test_support
  LINKS Poco::Net Poco::JSON fmt::fmt
  RUNS VOW_BINARY=vow VOW_SAGA_WORKER=saga-worker
  LABELS slow
  SHARDS 2)

# It needs Java, so `./dev demo --seata` runs it instead of ctest.
vow_test_program(seata_example
  SOURCES seata_test.cc
  PRECOMPILED gtest
  DEPENDS demo_processes postgres_server
  LINKS Poco::Net Poco::JSON fmt::fmt GTest::gtest_main)
vow_test_runs(seata_example VOW_PAYMENTS=shop-payments)
set_target_properties(seata_example PROPERTIES EXCLUDE_FROM_ALL ON)
