vow_test(storage OPTIMIZED
  SOURCES disk_test.cc log_contract.cc log_contract_crash_test.cc log_model.cc memory_log_store_test.cc
    open_files_test.cc sqlite_crash_test.cc sqlite_log_store_test.cc sqlite_medium.cc wal_scan_test.cc
  DEPENDS storage test_support
  LABELS asan)

vow_test(snapshot OPTIMIZED
  SOURCES snapshot_contract.cc snapshot_crashes.cc snapshot_damage_test.cc snapshot_samples.cc snapshot_store_test.cc
  DEPENDS storage test_support
  LABELS asan)

vow_test(snapshot_plants
  SOURCES snapshot_crashes.cc snapshot_plants_test.cc snapshot_samples.cc
  DEPENDS storage_planted test_support_planted)
vow_test(storage_decay OPTIMIZED
  SOURCES bit_flip_test.cc log_model.cc sqlite_medium.cc
  DEPENDS storage test_support
  LABELS slow)
