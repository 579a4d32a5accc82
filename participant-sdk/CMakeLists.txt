# What every process that takes part in transactions needs. It links no driver: it calls that of the program. Of SQLite it
# reads the header alone.
vow_library(sdk
  SOURCES core/actions.cc core/client.cc core/client_core.cc core/commands.cc core/context.cc core/deadlock_watch.cc core/doctor.cc
    core/failures.cc core/lease_keeper.cc core/link.cc core/link_reports.cc core/locks.cc core/names.cc core/paths.cc
    core/record.cc core/recovery.cc core/resource.cc core/rows.cc core/saga_run.cc core/saga_steps.cc core/served_calls.cc core/service.cc core/shared_branches.cc
    core/shared_work.cc core/side_by_side.cc core/tasks.cc core/transaction.cc core/transaction_end.cc
    core/waiting.cc sql/records.cc sql/dialect.cc postgres/begin.cc postgres/check.cc 
    postgres/records.cc postgres/rows.cc postgres/server.cc postgres/session.cc postgres/xa_branch.cc mysql/check.cc
    mysql/ending.cc mysql/errors.cc mysql/names.cc mysql/records.cc mysql/release.cc mysql/rows.cc mysql/server.cc
    mysql/session.cc mysql/xa_branch.cc sqlite/api.cc sqlite/check.cc sqlite/database.cc sqlite/encoding.cc
    sqlite/ends.cc sqlite/guards.cc sqlite/kept_rows.cc sqlite/open.cc
    sqlite/permissions.cc sqlite/record_book.cc sqlite/records.cc sqlite/references.cc sqlite/rows.cc sqlite/tables.cc
    sqlite/touched.cc sqlite/writing.cc sqlite/xa_branch.cc
  DEPENDS rpc_client txn)
find_path(VOW_SQLITE_HEADER sqlite3.h REQUIRED)
mark_as_advanced(VOW_SQLITE_HEADER)
target_include_directories(vow_sdk PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include PRIVATE ${VOW_SQLITE_HEADER})

# Libraries as users link them, and what is compiled against the user's own drivers.
add_subdirectory(package)

# What tests of services use: it runs a coordinator.
if(VOW_BUILD_COORDINATOR)
  add_subdirectory(testing)
endif()
