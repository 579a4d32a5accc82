vow_test(types SOURCES generated_key_test.cc xid_test.cc DEPENDS txn LABELS asan)
