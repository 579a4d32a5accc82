vow_test(machine IN state SOURCES codec_test.cc machine_test.cc round_trip_test.cc DEPENDS machine LABELS asan)
