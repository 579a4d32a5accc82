vow_test(discovery IN cluster SOURCES discovery_test.cc schedules_test.cc DEPENDS discovery)
set_tests_properties(discovery PROPERTIES COST 70) # the longest test, so it should not start last
vow_test(discovery_cluster IN cluster SOURCES bootstrap_test.cc cluster_test.cc DEPENDS discovery LABELS asan tsan)
