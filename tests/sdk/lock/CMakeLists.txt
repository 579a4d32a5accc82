vow_test(sdk_locks
  SOURCES locks_test.cc
  DEPENDS sdk_testing
  LABELS asan tsan)
