// Triggers that refuse every write while a branch is prepared, also by other processes, with or without Vow,
// such as a plain `sqlite3` shell.
//
// A table gets its three triggers when a branch is prepared and they are missing, and keeps them. They look
// whether a branch is prepared, which takes 0.6 us for each updated row and is not noticeable for inserts. If
// they were created and dropped for each prepared branch, the schema would change twice for each branch, and
// every connection would have to read it and compile its statements again: a transaction then took three
// times the processor time. The drawback is their message: it can say where to find the name of the prepared
// branch, but not the name itself, because SQLite before 3.47 accepts only a fixed message.
#pragma once

#include <cstddef>
#include <cstdint>

#include "participant-sdk/databases/sqlite/api.h"
#include "participant-sdk/databases/sqlite/tables.h"

namespace vow::sqlite {

namespace guards {

inline constexpr std::size_t for_each_table = 3;  // before inserts, updates and deletes

[[nodiscard]] std::int64_t count(engine& database);
// Makes those that are missing. To be called in the transaction that prepares the branch.
void complete(engine& database, const tables& over);

}  // namespace guards

}  // namespace vow::sqlite
