// A SQLite VFS on top of storage::Disk, for running SQLite on a simulated disk.
//
// Its durability behavior matches SQLite's Unix VFS: a full disk is SQLITE_FULL for writes but never for
// syncs, short reads are retried, and the first sync of a new journal also syncs the directory. Locks are
// exclusive, as in SQLite's exclusive locking mode.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include <sqlite3.h>

#include "storage/disk/disk.h"

namespace vow::testing {

class SqliteVfs {
 public:
  // `disk` must outlive the VFS, and the VFS must outlive its connections. `seed` seeds SQLite's global
  // random number generator.
  SqliteVfs(storage::Disk& disk, int seed);
  ~SqliteVfs();
  SqliteVfs(const SqliteVfs&) = delete;
  SqliteVfs& operator=(const SqliteVfs&) = delete;

  [[nodiscard]] const char* name() const { return name_.c_str(); }

 private:
  friend struct SqliteVfsCalls;

  storage::Disk& disk_;
  std::string name_;
  sqlite3_vfs vfs_{};
  std::map<std::string, const void*> lock_holders_;
};

}  // namespace vow::testing
