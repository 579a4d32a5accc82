vow_library(saga
  SOURCES
    step_scheduler.cc
    step_results.cc
    timers_signals_conditions.cc
    definition.cc
    parser/call_parser.cc
    http_call.cc
    inputs.cc
    key_table.cc
    parser/object_reader.cc
    outputs.cc
    reference_checks.cc
    references.cc
    validation.cc
    parser/definition_parser.cc
    quota.cc saga.cc
    saga_table.cc
    work_pacer.cc
  DEPENDS json_text txn)
