# Runs examples/sagas. The examples are not built with sanitizers.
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
