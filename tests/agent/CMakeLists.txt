vow_test(agent IN cli SOURCES agent_config_test.cc http_sink_test.cc monitor_test.cc DEPENDS cli rest_service test_support LABELS asan)
