vow_test(discovery IN cluster SOURCES discovery_test.cc schedules_test.cc DEPENDS discovery)
vow_test(discovery_cluster IN cluster SOURCES bootstrap_test.cc cluster_test.cc DEPENDS discovery LABELS asan tsan)
