# Runs examples/sagas and examples/seata. The examples are not built with sanitizers.
if(NOT VOW_BUILD_EXAMPLES OR VOW_SANITIZED)
  return()
endif()

find_package(Poco REQUIRED COMPONENTS Foundation JSON Net)

vow_test(saga_examples
  SOURCES sagas_test.cc ../../examples/order-payment/demo/cluster.cc ../../examples/order-payment/demo/http.cc ../../examples/order-payment/demo/process.cc
  DEPENDS rest_service test_support
  LINKS Poco::Net Poco::JSON fmt::fmt
  LABELS slow
  SHARDS 2)
vow_test_runs(saga_examples_test VOW_BINARY vow)
vow_test_runs(saga_examples_test VOW_SAGA_WORKER saga-worker)

# It needs Java, so `./dev demo --seata` runs it instead of ctest.
vow_test_program(seata_example
  SOURCES seata_test.cc ../../examples/order-payment/demo/cluster.cc ../../examples/order-payment/demo/http.cc ../../examples/order-payment/demo/process.cc ../../examples/order-payment/demo/response_gate.cc
  DEPENDS postgres_server
  LINKS Poco::Net Poco::JSON fmt::fmt GTest::gtest_main)
vow_test_runs(seata_example VOW_BINARY vow)
vow_test_runs(seata_example VOW_PAYMENTS shop-payments)
