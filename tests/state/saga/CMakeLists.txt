vow_test(saga IN injected
  SOURCES definition_test.cc histories_test.cc definition_parser_test.cc inputs_test.cc random_test.cc quota_test.cc limits_test.cc key_table_test.cc
  DEPENDS saga_injected
  LABELS asan)
