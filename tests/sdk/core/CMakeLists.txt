vow_test(sdk_names
  SOURCES context_test.cc doctor_test.cc minter_test.cc names_test.cc
  DEPENDS sdk
  LABELS asan)

vow_test(sdk_client
  SOURCES afterwards_test.cc begin_test.cc client_test.cc deadlock_watch_test.cc ended_branches_test.cc newer_coordinator_test.cc side_by_side_test.cc serve_test.cc share_test.cc
  DEPENDS sdk cell_in_process
  LABELS asan tsan
  SHARDS 3)

vow_test(sdk_outage
  SOURCES outage_test.cc
  DEPENDS sdk cell_in_process
  LABELS slow
  SHARDS 2)
