vow_test(machine SOURCES machine_test.cc DEPENDS machine LABELS asan)
