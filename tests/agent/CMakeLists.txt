vow_test(agent IN cli SOURCES agent_config_test.cc http_sink_test.cc monitor_test.cc DEPENDS cli rest_service test_support LABELS asan)
vow_test(agent_serving IN databases SOURCES served_database_test.cc DEPENDS agent postgres_server sdk_testing LABELS slow)
