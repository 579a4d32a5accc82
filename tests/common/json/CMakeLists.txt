vow_test(json
  SOURCES json_test.cc
  DEPENDS json
  LABELS asan)
