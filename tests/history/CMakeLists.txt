vow_test(history IN server
  SOURCES entries_test.cc files_test.cc history_store_test.cc search_test.cc
  DEPENDS history test_support
  LABELS asan tsan)
