vow_test(txn IN state
  SOURCES
    commit_test.cc
    committed_bits_test.cc
    deadlines_test.cc
    decision_memory_test.cc
    decisions_model_test.cc
    decisions_test.cc
    completion_test.cc
    abort_tombstones_test.cc
    late_votes_test.cc
    resolve_test.cc
    term_clock_test.cc
    votes_test.cc
  DEPENDS txn
  LABELS asan)
