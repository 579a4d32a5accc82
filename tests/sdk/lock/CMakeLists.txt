vow_test(sdk_locks IN sdk
  SOURCES lease_timing_test.cc locks_test.cc
  DEPENDS sdk_testing
  LABELS asan tsan)
