vow_library(http_fakes SOURCES fake_coordinator.cc wire.cc PRECOMPILED services DEPENDS http json)

vow_test(http IN api SOURCES health_test.cc hostile_test.cc routes_test.cc admin_test.cc request_parser_test.cc requests_test.cc sessions_test.cc transactions_test.cc walkthrough_test.cc DEPENDS http_fakes LABELS asan)
vow_test(http_connections IN api SOURCES limits_test.cc forwarder_test.cc DEPENDS http_fakes LABELS asan tsan)
