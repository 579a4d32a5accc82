vow_test(calls SOURCES calls_test.cc json_test.cc DEPENDS http_fakes LABELS asan)
