vow_library(simulator SIMULATES
  SOURCES
    arguments.cc
    coordinator/membership_operator.cc coordinator/nemesis.cc coordinator/operator.cc coordinator/options.cc coordinator/program.cc coordinator/scenario.cc
    coordinator/access_checker.cc coordinator/client.cc coordinator/database.cc coordinator/initiator.cc coordinator/lock_checker.cc coordinator/lock_client.cc coordinator/outcome_checker.cc coordinator/participant.cc
    coordinator/participant_phase_two.cc coordinator/participant_late_votes.cc coordinator/participant_roles.cc coordinator/participant_sagas.cc coordinator/process.cc coordinator/session_checker.cc
    coordinator/participant_recovery.cc coordinator/placement_operator.cc coordinator/recovery_checker.cc coordinator/restorer.cc coordinator/saga_checker.cc coordinator/watcher.cc coordinator/wire.cc
    coordinator/abandonment_checker.cc coordinator/identity_workload.cc coordinator/service_outages.cc
    registered/application.cc registered/branch_store.cc registered/client_checks.cc registered/gateway.cc
    registered/registered_checker.cc registered/registered_workload.cc
    saga/effect_checker.cc saga/plan.cc saga/response_checks.cc saga/rest_services.cc saga/saga_workload.cc saga/starter.cc saga/worker.cc
    cluster.cc event_queue.cc history.cc host.cc host_loop.cc imaged_log_store.cc ledger.cc linearizability.cc
    log_image.cc memory_medium.cc nemesis.cc network.cc operator.cc options.cc bug_catalog.cc register_machine.cc
    register_scenario.cc report.cc runner.cc safety_checker.cc scenario.cc shrink.cc sim_disk.cc simulation.cc
    sqlite_medium.cc workload.cc
    snapshot_hold/hold_checker.cc snapshot_hold/hold_workload.cc
  PRECOMPILED services
  DEPENDS base json_text raft txn storage node service test_support
  LINKS fmt::fmt)

add_executable(vow_sim main.cc)
target_link_libraries(vow_sim PRIVATE vow_simulator_injected)

vow_test_executable(sim OPTIMIZED)
vow_test(sim_parts IN sim
  SOURCES catch_up_test.cc coordinator/database_test.cc coordinator/outcome_checker_test.cc coordinator/process_test.cc event_queue_test.cc ledger_test.cc
    linearizability_test.cc machine_clock_test.cc network_test.cc bug_catalog_test.cc register_machine_test.cc saga/effect_checker_test.cc
    registered/registered_checker_test.cc
  DEPENDS simulator_injected)
vow_test(sim_smoke IN sim SOURCES smoke_test.cc DEPENDS simulator_injected LABELS asan)
# It starts first, because it is the slowest test under sanitizers.
set_tests_properties(sim_smoke PROPERTIES COST 100 TIMEOUT 1800)
vow_test(sim_injected_bugs IN sim SOURCES injected_bugs_test.cc DEPENDS simulator_injected LABELS slow)
add_test(NAME sim COMMAND vow_sim --seeds 200 --jobs 2)
set_tests_properties(sim PROPERTIES LABELS slow)

get_directory_property(tests TESTS)
set_property(TEST ${tests} APPEND PROPERTY LABELS simulation)
