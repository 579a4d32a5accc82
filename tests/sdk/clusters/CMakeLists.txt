vow_test(sdk_clusters IN sdk
  SOURCES expiry_test.cc home_test.cc placement_test.cc
  DEPENDS sdk_sqlite in_process_cluster
  LABELS asan tsan)
