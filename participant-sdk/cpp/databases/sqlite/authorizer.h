// Restricts the statements of a branch to reads, and to row changes in ordinary tables of the main database.
// Everything else is rejected before it runs, because the branch could not roll it back at prepare and replay
// it at commit: schema changes, other databases, virtual tables, transaction control, persistent settings,
// and the internal tables of Vow and SQLite. Temporary tables are rejected too, since their rows would be
// lost at prepare().
#pragma once

#include <string>

#include "participant-sdk/cpp/databases/sqlite/tables.h"

namespace vow::sqlite {

// Returns the reason for rejecting a statement, or an empty string if it is allowed. Takes the arguments of a
// SQLite authorizer callback.
[[nodiscard]] std::string rejection_reason(const Tables& schema, int action, const char* first,
                                           const char* second, const char* db_name);

}  // namespace vow::sqlite
