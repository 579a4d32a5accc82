// Triggers that reject all writes while a branch is prepared, including writes from processes that do not use
// Vow, such as the `sqlite3` shell.
//
// A table gets its triggers at the first prepare and keeps them. They check for a prepared branch,
// which costs 0.6 us per updated row and is negligible for inserts. Creating and dropping them for each
// branch would change the schema twice and force every connection to recompile its statements, which tripled
// the CPU time per transaction. The drawback is that their message cannot name the prepared branch, because
// SQLite before 3.47 accepts only a constant message.
#pragma once

#include <cstddef>
#include <cstdint>

#include "participant-sdk/cpp/databases/sqlite/api.h"
#include "participant-sdk/cpp/databases/sqlite/tables.h"

namespace vow::sqlite {

namespace guards {

// Returns the number of the table's triggers: BEFORE INSERT, UPDATE and DELETE. A message table has only the
// first. Branches only insert into it, so the relay and the scan may change its other rows while one is
// prepared.
[[nodiscard]] std::size_t needed_by(const Table& target);
[[nodiscard]] std::int64_t count(Engine& database);
// Creates any missing triggers. Must be called in the transaction that prepares the branch.
void create_missing(Engine& database, const Tables& schema);

}  // namespace guards

}  // namespace vow::sqlite
