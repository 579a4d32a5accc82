vow_library(node
  SOURCES batch.cc boot.cc disk.cc disk_events.cc disk_thread.cc member_clocks.cc node.cc requests.cc runner.cc raft_snapshot_transfer.cc task_queue.cc version_check.cc
  DEPENDS raft storage
  LINKS Threads::Threads)
