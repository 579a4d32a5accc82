vow_test(sdk_sqlite
  SOURCES actions_test.cc alone_test.cc awkward_work_test.cc check_test.cc crash_test.cc full_test.cc hold_test.cc line_test.cc permissions_test.cc
    random_work_test.cc record_test.cc repeat_test.cc
  DEPENDS sdk_sqlite
  LABELS asan)
