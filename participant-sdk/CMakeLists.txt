# What every process that takes part in transactions needs. It links no driver: it calls that of the program. Of SQLite it
# reads the header alone.
vow_library(sdk
  SOURCES tcc/actions.cc client/client.cc core/client_core.cc branch/phase_two.cc propagation/context.cc deadlock/deadlock_reporter.cc databases/doctor/doctor.cc
    support/errors.cc lock/lease_keeper.cc session/coordinator_session.cc session/ack_batcher.cc lock/locks.cc branch/branch_names.cc propagation/call_path.cc
    tcc/barrier.cc recovery/recovery.cc client/resource.cc client/row_locks.cc saga/saga_run.cc tcc/saga_steps.cc propagation/dedup_cache.cc client/service.cc branch/shared_branches.cc
    branch/shared_branch_commands.cc support/parallel.cc support/thread_pool.cc transaction/transaction.cc transaction/commit.cc
    recovery/outcome_resolver.cc databases/sql/branch_table.cc databases/sql/dialect.cc databases/postgres/begin.cc databases/postgres/check.cc 
    databases/postgres/branch_table.cc databases/postgres/rows.cc databases/postgres/server.cc databases/postgres/session.cc databases/postgres/xa_branch.cc databases/mysql/check.cc
    databases/mysql/phase_two.cc databases/mysql/error_mapping.cc databases/mysql/names.cc databases/mysql/branch_table.cc databases/mysql/release.cc databases/mysql/rows.cc databases/mysql/server.cc
    databases/mysql/session.cc databases/mysql/xa_branch.cc databases/sqlite/api.cc databases/sqlite/adapter/check.cc databases/sqlite/database.cc databases/sqlite/encoding.cc
    databases/sqlite/xa/phase_two.cc databases/sqlite/xa/guard_triggers.cc databases/sqlite/xa/row_images.cc databases/sqlite/adapter/open.cc
    databases/sqlite/authorizer.cc databases/sqlite/adapter/barrier_store.cc databases/sqlite/branch_table.cc databases/sqlite/xa/foreign_keys.cc databases/sqlite/rows.cc databases/sqlite/tables.cc
    databases/sqlite/write_set.cc databases/sqlite/write_transaction.cc databases/sqlite/xa/xa_branch.cc
  DEPENDS rpc_client types)
find_path(VOW_SQLITE_HEADER sqlite3.h REQUIRED)
mark_as_advanced(VOW_SQLITE_HEADER)
target_include_directories(vow_sdk PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include PRIVATE ${VOW_SQLITE_HEADER})

# Libraries as users link them, and what is compiled against the user's own drivers.
add_subdirectory(package)

# What tests of services use: it runs a coordinator.
if(VOW_BUILD_COORDINATOR)
  add_subdirectory(testing)
endif()
