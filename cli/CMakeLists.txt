find_package(Poco REQUIRED COMPONENTS Foundation Net JSON)
find_package(CLI11 REQUIRED)
find_package(CURL REQUIRED)

vow_library(cli
  SOURCES
    # These include CLI11, which takes long to parse, so they should share few unity units.
    command_line.cc commands/access.cc commands/agent.cc commands/cert.cc commands/cluster.cc commands/cluster_placement.cc commands/completion.cc
    commands/config.cc commands/config_flags.cc commands/explain.cc commands/flags.cc commands/history.cc commands/lock.cc
    commands/outbox.cc commands/participants.cc commands/saga.cc commands/saga_start.cc commands/serve.cc
    commands/status.cc commands/tx.cc commands/version.cc
    databases/adopt/adopt.cc databases/audit/audit.cc databases/audit/lost_work.cc databases/database_flags.cc databases/doctor/doctor.cc
    databases/check/check_report.cc databases/check/endpoint.cc databases/check/service_call.cc databases/check/table_checksums.cc
    databases/doctor/doctor_orphans.cc databases/dump/dump.cc databases/orphans.cc
    recovery/backup.cc recovery/collect.cc recovery/old_sessions.cc recovery/recover.cc recovery/resolve.cc

    client/addresses.cc client/api_client.cc client/context.cc client/history_query.cc client/ids.cc client/listing.cc
    client/routing.cc client/search.cc commands/lock_run.cc
    databases/audit/audit_rules.cc databases/doctor/checklist.cc databases/outcome_query.cc databases/outcome_router.cc
    databases/adopt/foreign_state.cc databases/audit/restores.cc databases/doctor/guard_views.cc
    databases/dump/directory.cc databases/dump/mysql_dump.cc databases/dump/postgres_dump.cc databases/dump/sqlite_dump.cc
    databases/dump/tool.cc
    errors/catalog.cc errors/error.cc errors/explanations.cc
    format/cluster.cc format/json.cc format/saga.cc format/table.cc format/tx.cc
    recovery/old_history.cc recovery/plan.cc recovery/plan_output.cc
  PRECOMPILED services
  DEPENDS agent calls certificates config database_tools history http json relay rpc_client server service_types txn
  LINKS CLI11::CLI11 CURL::libcurl Poco::JSON Poco::Net Poco::Foundation Threads::Threads)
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
