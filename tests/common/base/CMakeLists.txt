vow_test(base IN common
  SOURCES backoff_test.cc bytes_test.cc check_test.cc small_vector_test.cc random_test.cc slot_map_test.cc units_test.cc
  DEPENDS base
  LABELS asan)
