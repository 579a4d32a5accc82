find_package(Poco REQUIRED COMPONENTS Foundation Net JSON)
find_package(CLI11 REQUIRED)
find_package(CURL REQUIRED)
pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET rdkafka>=2.0.2)

vow_library(cli
  SOURCES
    # Unity builds compile 12 sources at a time. The first ones are those that include CLI11 or database drivers.
    command_line.cc commands/access.cc commands/audit.cc commands/cert.cc commands/check.cc commands/cluster.cc commands/completion.cc commands/config.cc
    commands/config_flags.cc commands/explain.cc commands/flags.cc commands/history.cc commands/saga.cc commands/saga_start.cc commands/tx.cc
    commands/doctor.cc commands/doctor_orphans.cc commands/lock.cc commands/participants.cc commands/serve.cc
    backup/resolve.cc backup/recover.cc backup/backup.cc
    commands/status.cc commands/version.cc inspect/database_flags.cc inspect/lost_work.cc inspect/orphans.cc
    inspect/mysql.cc inspect/postgres.cc inspect/sqlite.cc

    client/api_client.cc client/context.cc client/history_query.cc client/ids.cc client/search.cc commands/lock_run.cc
    inspect/audit_rules.cc inspect/checklist.cc inspect/database_url.cc inspect/outcome_query.cc
    inspect/participant_database.cc inspect/perf_probe.cc inspect/perf_report.cc inspect/seata_branches.cc
    errors/catalog.cc errors/error.cc errors/explanations.cc
    format/cluster.cc format/json.cc format/saga.cc format/table.cc format/tx.cc client/addresses.cc
    client/listing.cc client/routing.cc commands/cluster_placement.cc inspect/outcome_router.cc
    relay/http_sink.cc relay/monitor.cc relay/relay_config.cc
    relay/kafka_producer.cc relay/kafka_sink.cc relay/outbox.cc relay/relay.cc relay/request_sink.cc relay/saga_sink.cc
    dump/directory.cc dump/dump.cc dump/mysql_dump.cc dump/postgres_dump.cc dump/sqlite_dump.cc dump/tool.cc
    backup/collect.cc backup/old_history.cc backup/old_sessions.cc backup/plan.cc backup/plan_output.cc inspect/restores.cc
  PRECOMPILED services
  DEPENDS calls certificates config server service_types history rpc_client txn
  LINKS CLI11::CLI11 CURL::libcurl PkgConfig::rdkafka Poco::JSON Poco::Net Poco::Foundation Threads::Threads
    vow_sdk_postgres vow_sdk_mysql vow_sdk_sqlite)
if(VOW_BUILD_TESTS AND VOW_OPTIMIZED AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  target_compile_options(vow_cli PRIVATE -O1 -Wno-maybe-uninitialized) # saves 40% of the compile time; nothing here is hot
endif()
target_compile_definitions(vow_cli PRIVATE VOW_VERSION="${PROJECT_VERSION}")

add_executable(vow main.cc)
target_link_libraries(vow PRIVATE vow_cli vow_server)
target_link_options(vow PRIVATE LINKER:-z,relro,-z,now) # makes the relocations read-only
if(VOW_INSTALL)
  install(TARGETS vow RUNTIME COMPONENT coordinator)
  add_dependencies(installed vow)
endif()
