vow_test(node IN node
  SOURCES batch_test.cc boot_test.cc member_clocks_test.cc disk_full_test.cc raft_snapshot_transfer_test.cc task_queue_test.cc
          yielding_test.cc
  DEPENDS node test_support
  LABELS asan)

vow_test(node_threads IN node SOURCES threads_test.cc DEPENDS node test_support LABELS asan tsan)
