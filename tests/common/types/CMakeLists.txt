vow_test(types SOURCES xid_test.cc DEPENDS txn LABELS asan)
