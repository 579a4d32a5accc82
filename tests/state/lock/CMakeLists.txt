vow_test(lock IN state SOURCES lock_table_test.cc DEPENDS machine LABELS asan)
