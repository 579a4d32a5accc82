# Request and response types, for targets that do not need the services.
vow_library(service_types
  SOURCES types/call_budget.cc types/page.cc types/recent_transactions.cc
  PRECOMPILED services
  DEPENDS machine node
  LINKS vow_thrift_client)

# Delivery of commands to participants. Pure, and also used by the simulator.
vow_library(delivery
  SOURCES delivery/load_balancer.cc delivery/delivery.cc delivery/delivery_sessions.cc delivery/delivery_state.cc delivery/pending_commands.cc
  DEPENDS txn
  LINKS vow_thrift_client)

# The coordinator of a node and its services.
vow_library(service
  SOURCES
    coordinator_loop.cc node_coordinator.cc
    access/access_service.cc
    admin/admin_service.cc
    context/command_callback.cc context/node_context.cc context/proposal_queue.cc context/replica.cc context/session_owners.cc
    leader/leader.cc
    lock/lock_service.cc lock/waiters_and_expiry.cc
    membership/membership_checks.cc membership/membership_service.cc membership/plan.cc
    quota/account.cc quota/ledger.cc quota/limits.cc
    recovery/database_checks.cc recovery/database_roles.cc recovery/known_database.cc
    recovery/expiry_bounds.cc recovery/recovery_service.cc recovery/rules.cc recovery/scan_reports.cc
    saga/saga_replay.cc saga/saga_runs.cc saga/saga_waiters.cc types/http_step_client.cc saga/http_response.cc saga/http_step_executor.cc saga/saga_service.cc saga/saga_view.cc saga/session_step_executor.cc
    saga/http_step_queue.cc saga/saga_signals.cc saga/saga_starter.cc
    registered/branch_requests.cc registered/phase_two.cc registered/proposals.cc registered/registered_service.cc registered/registered_view.cc registered/row_pacer.cc registered/row_waits.cc
    restore/restore_service.cc restore/backup_export.cc
    router/txn_router.cc
    session/session_service.cc
    status/contention.cc status/diagnostics.cc status/metrics.cc status/monitor.cc status/recovery_findings.cc status/registered_findings.cc status/registered_status.cc status/saga_findings.cc status/status_service.cc status/time_series.cc
    txn/commit_admission.cc txn/deadlock_detector.cc txn/decision_proposal.cc txn/outcome_waiters.cc txn/phase_two.cc txn/txn_service.cc txn/txn_view.cc
    status/outbox_findings.cc
    context/commit_pause.cc context/registered_index.cc snapshot_hold/commit_drain.cc snapshot_hold/hold_service.cc
  PRECOMPILED services
  DEPENDS delivery service_types machine node)
