vow_test(storage IN storage
  SOURCES disk/disk_test.cc log/log_contract.cc log/log_contract_crash_test.cc log/log_model.cc log/memory_log_store_test.cc
    open_files_test.cc log/sqlite_crash_test.cc log/sqlite_log_store_test.cc log/sqlite_medium.cc log/wal_scan_test.cc
  DEPENDS storage test_support
  LABELS asan)

vow_test(snapshot IN storage
  SOURCES raft_snapshot/snapshot_contract.cc raft_snapshot/snapshot_crashes.cc raft_snapshot/snapshot_corruption_test.cc raft_snapshot/snapshot_samples.cc raft_snapshot/snapshot_store_test.cc
  DEPENDS storage test_support
  LABELS asan)

vow_test(snapshot_injected IN injected
  SOURCES raft_snapshot/snapshot_crashes.cc raft_snapshot/injected_bugs_test.cc raft_snapshot/snapshot_samples.cc
  DEPENDS storage_injected test_support_injected)
vow_test(storage_bit_flip IN storage
  SOURCES log/bit_flip_test.cc log/log_model.cc log/sqlite_medium.cc
  DEPENDS storage test_support
  LABELS slow)
