vow_library(lock
  SOURCES deadlock.cc leases.cc locks.cc
  DEPENDS base txn)
