vow_library(saga
  SOURCES
    step_scheduler.cc
    definition.cc
    inputs.cc
    definition_parser.cc
    quota.cc saga.cc
    saga_table.cc
  DEPENDS json txn)
