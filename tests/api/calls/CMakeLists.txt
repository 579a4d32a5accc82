vow_test(calls IN api SOURCES calls_test.cc json_test.cc DEPENDS http_fakes LABELS asan)
