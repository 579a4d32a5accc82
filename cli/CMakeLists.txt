find_package(Poco REQUIRED COMPONENTS Foundation Net JSON)
find_package(CLI11 REQUIRED)
find_package(CURL REQUIRED)
pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET rdkafka>=2.0.2)

vow_library(cli
  SOURCES
    # Unity builds compile 12 sources at a time. The first ones are those that include CLI11 or database drivers.
    command_line.cc commands/access.cc databases/audit/audit.cc commands/cert.cc commands/check.cc commands/cluster.cc commands/completion.cc commands/config.cc
    commands/config_flags.cc commands/explain.cc commands/flags.cc commands/history.cc commands/saga.cc commands/saga_start.cc commands/tx.cc
    databases/doctor/doctor.cc databases/doctor/doctor_orphans.cc commands/lock.cc commands/participants.cc commands/serve.cc
    recovery/resolve.cc recovery/recover.cc recovery/backup.cc
    commands/status.cc commands/version.cc databases/database_flags.cc databases/audit/lost_work.cc databases/orphans.cc
    ../participant-sdk/cpp/inspection/mysql.cc ../participant-sdk/cpp/inspection/postgres.cc ../participant-sdk/cpp/inspection/sqlite.cc

    client/api_client.cc client/context.cc client/history_query.cc client/ids.cc client/search.cc commands/lock_run.cc
    databases/audit/audit_rules.cc databases/doctor/checklist.cc ../participant-sdk/cpp/inspection/database_url.cc databases/outcome_query.cc
    ../participant-sdk/cpp/inspection/participant_database.cc databases/perf_probe.cc databases/perf_report.cc ../participant-sdk/cpp/inspection/seata_branches.cc
    errors/catalog.cc errors/error.cc errors/explanations.cc
    format/cluster.cc format/json.cc format/saga.cc format/table.cc format/tx.cc client/addresses.cc
    client/listing.cc client/routing.cc commands/cluster_placement.cc databases/outcome_router.cc
    ../agent/sinks/http_sink.cc ../agent/monitor.cc ../agent/relay_config.cc
    ../agent/sinks/kafka_producer.cc ../agent/sinks/kafka_sink.cc commands/outbox.cc commands/relay.cc ../agent/sinks/request_sink.cc ../agent/sinks/saga_sink.cc
    databases/dump/directory.cc databases/dump/dump.cc databases/dump/mysql_dump.cc databases/dump/postgres_dump.cc databases/dump/sqlite_dump.cc databases/dump/tool.cc
    recovery/collect.cc recovery/old_history.cc recovery/old_sessions.cc recovery/plan.cc recovery/plan_output.cc databases/restores.cc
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
