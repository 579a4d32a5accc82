vow_test(machine SOURCES machine_test.cc round_trip_test.cc DEPENDS machine LABELS asan)
