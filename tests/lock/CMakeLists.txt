vow_test(lock
  SOURCES lock_manager_test.cc locks_test.cc
  DEPENDS dispatch test_support
  LABELS asan)
