vow_test(sdk_postgres IN adapters
  SOURCES actions_test.cc one_phase_test.cc xa_branch_test.cc xa_refusal_test.cc xa_doubt_test.cc xa_repeat_test.cc database_test.cc pool_test.cc
    check_test.cc resource_test.cc marker_test.cc failover_test.cc pooler_test.cc write_gate_test.cc
    default_settings_test.cc ${action_contracts}
  INSTANCES InPostgres
  DEPENDS sdk_postgres postgres_server in_process_cluster txn
  LABELS slow asan
  SHARDS 2)
