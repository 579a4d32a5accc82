vow_test(types IN common SOURCES generated_key_test.cc wire_states_test.cc xid_test.cc DEPENDS txn LABELS asan)
