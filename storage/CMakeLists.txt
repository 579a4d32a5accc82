vow_library(storage
  SOURCES disk/memory_disk.cc log/memory_log_store.cc disk/posix_disk.cc disk/posix_file.cc
    raft_snapshot/file_snapshot_store.cc raft_snapshot/file_snapshot_writer.cc raft_snapshot/partial_snapshot.cc raft_snapshot/snapshot_format.cc raft_snapshot/snapshot_names.cc raft_snapshot/snapshot_scan.cc
    log/commit_witness.cc log/log_database.cc log/log_record.cc log/run_table.cc
    log/sqlite_connection.cc log/sqlite_log_open.cc log/sqlite_log_store.cc log/wal_scan.cc
  DEPENDS base
  LINKS SQLite::SQLite3)
