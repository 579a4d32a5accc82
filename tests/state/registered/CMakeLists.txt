vow_test(registered_state IN state
  SOURCES commands_test.cc memory_test.cc resolve_test.cc restore_test.cc rows_test.cc
  DEPENDS machine
  LABELS asan)
