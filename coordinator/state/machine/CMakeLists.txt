vow_library(machine
  SOURCES
    command.cc
    machine.cc
    snapshot.cc
  DEPENDS lock saga txn storage)
