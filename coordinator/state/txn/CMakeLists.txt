vow_library(txn
  SOURCES
    admission.cc
    committed_bits.cc
    decision_table.cc
    decisions.cc
    decisions_raft_snapshot.cc
    commit_and_rollback.cc
    epochs.cc
    forced_outcomes.cc
    late_votes.cc
    open_transactions.cc
    resolve.cc
  DEPENDS types)
