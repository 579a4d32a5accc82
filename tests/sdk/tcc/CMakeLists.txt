# The test programs of each database run the same contracts.
vow_test(sdk_actions SOURCES memory_test.cc DEPENDS sdk LABELS asan tsan)
