// Read-only checks of the SQLite library and a database file, for `vow doctor`.
#pragma once

#include <vector>

#include "participant-sdk/cpp/databases/sqlite/database.h"

#include "vow/doctor.h"

namespace vow::sqlite {

[[nodiscard]] std::vector<finding> check(sqlite3* connection,
                                         const std::string& version_column = options().version_column);
// Checks a database that this process has open.
[[nodiscard]] std::vector<finding> check(Database& db);

}  // namespace vow::sqlite
