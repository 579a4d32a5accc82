vow_test(cli IN cli
  SOURCES
    client/ids_test.cc
    commands/cert_test.cc
    commands/cluster_test.cc
    commands/doctor_test.cc
    commands/participants_test.cc
    commands/saga_test.cc
    commands/tx_test.cc
    client/api_client_test.cc
    command_line_test.cc
    docs_test.cc
    documented_defaults_test.cc
    format/tx_test.cc
    scripted_node.cc
    errors/catalog_test.cc
    errors/did_you_mean_test.cc
    databases/audit_rules_test.cc
    databases/database_url_test.cc
    client/routing_test.cc
    recovery/plan_test.cc
    newer_release_test.cc
  DEPENDS cli service test_support
  LABELS asan)

# Tests against an in-process cluster.
vow_test(cli_cluster IN cli
  SOURCES recovery/backup_test.cc client/endpoints_test.cc commands/audit_test.cc commands/history_test.cc
    commands/saga_cluster_test.cc databases/orphans_test.cc databases/outcome_query_test.cc commands/several_clusters_test.cc
  DEPENDS cli in_process_cluster rest_service)

# Tests against real database servers.
vow_test(cli_servers IN cli
  SOURCES recovery/recover_test.cc commands/audit_servers_test.cc commands/forcing_test.cc commands/doctor_servers_test.cc databases/seata_branches_test.cc
    commands/outbox_test.cc databases/dump_test.cc
  DEPENDS cli in_process_cluster postgres_server mysql_server
  RUNS VOW_BUYER=buyer VOW_BINARY=vow
  LABELS slow
  SHARDS 2)
add_test(NAME cli_million_rows COMMAND cli_test cli_servers --gtest_filter=SeataBranches.TruncatedRead*:Recovering.ReportsATruncated*
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(cli_million_rows PROPERTIES LABELS full ENVIRONMENT VOW_HEAVY=1)
vow_test_on_mysql(cli_dump 1 full cli_test cli_servers --gtest_filter=Dumps.*)

if(NOT VOW_SANITIZED)
  add_test(NAME cli_lock COMMAND tests/cli/lock_test $<TARGET_FILE:vow> WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(cli_lock PROPERTIES LABELS slow)
  add_test(NAME dev_cluster COMMAND tests/cli/dev_cluster_test $<TARGET_FILE:vow>
           WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  add_test(NAME copied_disk COMMAND tests/cli/copied_disk_test $<TARGET_FILE:vow>
           WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  # Both run `./dev cluster`, which uses fixed ports.
  set_tests_properties(copied_disk dev_cluster PROPERTIES LABELS slow RESOURCE_LOCK dev_cluster_ports)
endif()
