vow_test(sdk_sqlite IN adapters
  SOURCES adapter/actions_test.cc xa/one_phase_test.cc xa/awkward_work_test.cc adapter/check_test.cc xa/crash_test.cc full_test.cc xa/isolation_test.cc connection_queue_test.cc permissions_test.cc
    xa/random_work_test.cc adapter/record_test.cc xa/repeat_test.cc ${action_contracts}
  INSTANCES InSqlite
  DEPENDS sdk_sqlite
  LABELS asan)
