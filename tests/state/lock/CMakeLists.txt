vow_test(lock SOURCES lock_table_test.cc DEPENDS machine LABELS asan)
