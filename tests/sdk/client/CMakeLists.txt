vow_test(sdk_names IN sdk
  SOURCES ../propagation/context_test.cc ../propagation/uses_test.cc ../databases/doctor/doctor_test.cc ../session/xid_generator_test.cc ../branch/branch_names_test.cc ../branch/vectors_test.cc
  DEPENDS sdk
  LABELS asan)

vow_test(sdk_client IN sdk
  SOURCES ../transaction/completion_callbacks_test.cc ../transaction/begin_test.cc ../transaction/enlistment_test.cc ../transaction/result_test.cc client_test.cc ../deadlock/deadlock_reporter_test.cc ../branch/recent_branches_test.cc ../branch/newer_coordinator_test.cc ../support/parallel_test.cc ../propagation/serve_test.cc ../propagation/call_modes_test.cc ../branch/shared_branches_test.cc
  DEPENDS sdk in_process_cluster
  LABELS asan tsan
  SHARDS 3)

vow_test(sdk_outage IN sdk
  SOURCES ../session/failover_test.cc ../session/outage_test.cc
  DEPENDS sdk_poco in_process_cluster
  LABELS slow
  SHARDS 4)

vow_test(sdk_denied IN sdk
  SOURCES ../session/denied_test.cc ../session/replacement_test.cc ../session/saga_requests_test.cc
  DEPENDS sdk thrift_api
  LABELS asan tsan)
