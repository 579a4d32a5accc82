vow_test(sdk_tracing IN sdk SOURCES tracing_test.cc DEPENDS sdk_testing sdk_poco LABELS asan tsan)
