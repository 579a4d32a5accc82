find_package(Poco REQUIRED COMPONENTS Foundation Net JSON)
find_package(CLI11 REQUIRED)

vow_library(cli
  SOURCES
    # What reads CLI11's headers, and what reads those of databases, stands together: it is compiled together.
    commands/audit.cc commands/check_perf.cc commands/cluster.cc command_line.cc commands/completion.cc inspect/database_flags.cc commands/history.cc commands/doctor.cc
    commands/explain.cc flags.cc commands/doctor_orphans.cc commands/lock.cc inspect/orphans.cc commands/participants.cc commands/saga.cc commands/serve.cc commands/status.cc commands/tx.cc
    inspect/mysql.cc inspect/postgres.cc inspect/sqlite.cc
    inspect/audit_rules.cc inspect/checklist.cc api_client.cc error.cc config/config.cc config/config_file.cc config/config_keys.cc context.cc
    inspect/database_url.cc format/tx.cc format/saga.cc errors/catalog.cc errors/catalog_coordinator.cc errors/catalog_branches.cc
    errors/catalog_databases.cc json.cc commands/lock_run.cc did_you_mean.cc inspect/outcome_query.cc inspect/participant_database.cc commands/history_query.cc commands/perf_probe.cc
    commands/perf_report.cc errors/docs_generator.cc format/table.cc
  DEPENDS calls service_types history rpc_client txn
  LINKS CLI11::CLI11 Poco::JSON Poco::Net Poco::Foundation Threads::Threads
    vow_sdk_postgres vow_sdk_mysql vow_sdk_sqlite)
vow_compile_in_large_units(vow_cli)
if(VOW_SANITIZED)
  target_compile_options(vow_cli PRIVATE -O0) # it takes far longer to optimize than its tests run
endif()
target_compile_definitions(vow_cli PRIVATE VOW_VERSION="${PROJECT_VERSION}")

add_executable(vow main.cc)
target_link_libraries(vow PRIVATE vow_cli vow_server)
if(VOW_INSTALL)
  install(TARGETS vow RUNTIME COMPONENT coordinator)
  add_dependencies(installed vow)
endif()
