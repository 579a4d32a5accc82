vow_test(calls IN api SOURCES batch_test.cc calls_test.cc json_test.cc DEPENDS http_fakes LABELS asan)
