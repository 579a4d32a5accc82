vow_test(agent IN cli SOURCES http_sink_test.cc agent_config_test.cc DEPENDS cli rest_service test_support LABELS asan)
