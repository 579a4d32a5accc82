vow_test(saga
  SOURCES definition_test.cc histories_test.cc list_test.cc random_test.cc room_test.cc
  DEPENDS saga_planted
  LABELS asan)
