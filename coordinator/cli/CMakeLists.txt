find_package(Poco REQUIRED COMPONENTS Foundation Net JSON)
find_package(CLI11 REQUIRED)

vow_library(cli
  SOURCES
    # What reads CLI11's headers, and what reads those of databases, stands together: it is compiled together.
    auditing.cc checking.cc cluster.cc command_line.cc completion.cc database_flags.cc history.cc examining.cc
    explaining.cc flags.cc listing_orphans.cc locks.cc orphans.cc participants.cc sagas.cc serving.cc status.cc transactions.cc
    database_mysql.cc database_postgres.cc database_sqlite.cc
    audit.cc checklist.cc client.cc complaint.cc config.cc config_file.cc config_keys.cc context.cc
    database_url.cc describe.cc describe_saga.cc explain.cc explanations.cc explanations_branches.cc
    explanations_databases.cc json.cc locked_command.cc nearest.cc outcomes.cc participant_database.cc past.cc perf.cc
    perf_words.cc reference.cc table.cc
  DEPENDS calls dispatch_words history rpc_client txn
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
