vow_test(json IN common
  SOURCES json_test.cc
  DEPENDS json
  LABELS asan)
