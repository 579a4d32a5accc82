#The contract is also kept in the programs of each database.
vow_test(sdk_actions SOURCES memory_test.cc DEPENDS sdk LABELS asan tsan)
