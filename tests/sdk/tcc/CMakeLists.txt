# The tests of each database run the same contracts.
vow_test(sdk_actions IN adapters SOURCES memory_test.cc ${action_contracts} INSTANCES InMemory DEPENDS sdk LABELS asan tsan)
