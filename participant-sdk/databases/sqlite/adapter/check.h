// Finds what stands in the way of branches in a SQLite database, for `vow doctor`. It only reads.
#pragma once

#include <vector>

#include "participant-sdk/databases/sqlite/database.h"

#include "vow/doctor.h"

namespace vow::sqlite {

[[nodiscard]] std::vector<finding> check(sqlite3* connection,
                                         const std::string& version_column = options().version_column);
// As above, for a database that this process uses.
[[nodiscard]] std::vector<finding> check(database& in);

}  // namespace vow::sqlite
