vow_test(delivery IN service
  SOURCES
    delivery/timer_wheel_test.cc delivery/load_balancer_test.cc delivery/bounds_test.cc delivery/session_choice_test.cc delivery/failure_test.cc
    delivery/agent_test.cc delivery/model_test.cc delivery/delivery_test.cc delivery/model.cc
  DEPENDS delivery)

vow_test(delivery_injected IN injected
  SOURCES delivery/injected_bugs_test.cc delivery/model.cc
  DEPENDS delivery_injected)

vow_test(coordinator IN service
  SOURCES
    txn/deadlock_detector_test.cc types/recent_transactions_test.cc leader/leader_test.cc types/limits_test.cc node_coordinator_test.cc records_test.cc context/replica_test.cc saga/saga_service_test.cc saga/http_steps_test.cc
    saga/saga_runs_test.cc txn/txn_view_test.cc status/status_test.cc status/registered_status_test.cc status/pages_test.cc status/saga_status_test.cc time_test.cc lock/lock_service_test.cc txn/outcome_waiters_test.cc access/access_service_test.cc access/quota_test.cc cancellation_test.cc status/memory_test.cc
    saga/http_step_queue_test.cc saga/saga_starter_test.cc txn/trace_quota_test.cc
    registered/phase_two_test.cc registered/registered_service_test.cc registered/row_waits_test.cc
    registered/stateless_vote_test.cc session/dead_initiator_test.cc txn/unserved_vote_test.cc txn/late_vote_test.cc
    quota/ledger_test.cc quota/proposals_test.cc
    restore/restore_test.cc
    membership/membership_test.cc placement_test.cc
    txn/completions_test.cc status/outbox_status_test.cc snapshot_hold/hold_service_test.cc
    recovery/database_checks_test.cc recovery/expiry_bounds_test.cc recovery/recovery_service_test.cc recovery/remembered_resources_test.cc recovery/rules_test.cc recovery/scan_reports_test.cc
  DEPENDS service test_support
  LABELS asan
  SHARDS 4)
