vow_test(sdk_testing IN sdk
  SOURCES cluster_test.cc crash_test.cc reserved_port_test.cc delayed_calls_test.cc network_test.cc time_test.cc faulty_channel_test.cc
    ../sdk/propagation/registered_test.cc ../sdk/session/coordinator_timeout_test.cc
  DEPENDS sdk_testing
  LABELS asan tsan)

# The example that docs/develop/cpp/testing.md links to, built like an application's test.
vow_test(sdk_testing_example IN sdk
  SOURCES example_test.cc
  DEPENDS sdk_testing sdk_sqlite
  LABELS asan tsan)
