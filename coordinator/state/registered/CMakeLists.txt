vow_library(registered_state
  SOURCES commands.cc finished_table.cc resolve.cc table.cc transaction.cc
  DEPENDS txn)
