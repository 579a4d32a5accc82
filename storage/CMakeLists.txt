vow_library(storage
  SOURCES disk/memory_disk.cc log/memory_log_store.cc disk/posix_disk.cc disk/posix_file.cc
    snapshot/file_snapshot_store.cc snapshot/file_snapshot_writer.cc snapshot/partial_snapshot.cc snapshot/snapshot_format.cc snapshot/snapshot_names.cc snapshot/snapshot_scan.cc
    log/commit_witness.cc log/log_database.cc log/log_record.cc log/run_table.cc
    log/sqlite_connection.cc log/sqlite_log_open.cc log/sqlite_log_store.cc log/wal_scan.cc
  DEPENDS base
  LINKS SQLite::SQLite3)
