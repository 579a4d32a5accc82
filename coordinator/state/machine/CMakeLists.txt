vow_library(machine
  SOURCES
    codec.cc
    command.cc
    machine.cc
    restore.cc
    raft_snapshot.cc
  DEPENDS access lock registered_state saga txn storage
  LINKS vow_thrift_records)
