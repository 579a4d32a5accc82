# These sources change often. Without a unity build, an edit recompiles only one of them.
set(CMAKE_UNITY_BUILD OFF)

vow_library(txn
  SOURCES
    admission.cc
    committed_bits.cc
    decision_table.cc
    decisions.cc
    decisions_snapshot.cc
    commit_and_rollback.cc
    epochs.cc
    forced_outcomes.cc
    open_transactions.cc
    resolve.cc
  DEPENDS types)
