vow_library(lock
  SOURCES deadlock.cc leases.cc lock_table.cc
  DEPENDS base txn)
