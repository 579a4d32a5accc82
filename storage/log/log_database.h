// The log's files: their names, their creation, and the integrity checks that SQLite does not perform.
//
//   log.db       the database, with runs of entries and the state record
//   log.db-wal   its write-ahead log (WAL), preallocated at creation and overwritten in place
//   log.witness  see commit_witness.h
//
// Creation ends by renaming the finished database into place. If the database exists without the other two
// files, they were lost. If they exist without a database, they remain from an interrupted creation.
#pragma once

#include <memory>
#include <string>

#include "storage/disk/disk.h"
#include "storage/log/commit_witness.h"
#include "storage/log/log_record.h"
#include "storage/log/sqlite_connection.h"
#include "storage/log/wal_scan.h"

namespace vow::storage {

inline constexpr const char* log_database_name = "log.db";
inline constexpr const char* log_wal_name = "log.db-wal";
inline constexpr const char* log_witness_name = "log.witness";

// The log's directory, as seen through Disk and by SQLite. Both must refer to the same directory.
struct LogLocation {
  Disk& disk;
  std::string sqlite_path_prefix;  // "/var/lib/vow/"
  const char* vfs = nullptr;       // null selects SQLite's default VFS
};

// Returns true if a log exists, and false if there are no files or only remnants of an interrupted creation.
// Returns Fault::corrupt if some files are missing.
[[nodiscard]] Result<bool> log_files_exist(Disk& disk);

// Creates a log where none exists. On failure, no log exists.
[[nodiscard]] Result<void> create_log_files(const LogLocation& location, const LogGeometry& geometry,
                                            const LogState& state);

// Opens the database exclusively without modifying it.
[[nodiscard]] Result<std::unique_ptr<Connection>> connect_to_log(const LogLocation& location);

// Verifies properties that SQLite assumes: the schema is that of create_log_files(), and every page and key
// appears exactly once in the B-trees.
[[nodiscard]] Result<void> check_structure(Connection& connection);

// Verifies that the database contains the pages of a WAL whose header is torn.
[[nodiscard]] Result<void> check_checkpointed(Connection& connection, File& wal, const WalScan& scan,
                                              std::uint32_t page_bytes);

[[nodiscard]] Result<LogState> load_state(Connection& connection);

}  // namespace vow::storage
