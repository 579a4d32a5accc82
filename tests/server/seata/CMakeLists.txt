vow_test(seata_wire IN process
  SOURCES access_test.cc failover_test.cc framing_test.cc golden_frames_test.cc hostile_test.cc locks_test.cc
          metadata_test.cc transactions_test.cc versions_test.cc
  DEPENDS seata_client bench_processes
  LABELS slow
  SHARDS 6)
vow_test(seata_timeouts IN process SOURCES timeouts_test.cc DEPENDS seata_client bench_processes LABELS full SHARDS 3)
