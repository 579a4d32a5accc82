vow_test(raft IN node
  SOURCES admission_test.cc configuration_test.cc log_test.cc progress_test.cc reads_test.cc term_limit_test.cc
  DEPENDS raft)

vow_test(raft_script IN node
  SOURCES script.cc script_test.cc script_world.cc
  DEPENDS raft)

vow_test(raft_script_injected IN injected
  SOURCES script.cc injected_bugs_test.cc script_world.cc
  DEPENDS raft_injected)
