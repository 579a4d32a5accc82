// Counts the foreign keys of kept rows that lead nowhere. SQLite checks foreign keys while the work is done,
// and again at prepare(). The commit puts the rows in place without these checks, and compares this count: so
// it stops if a writer that bypassed the guards has removed parent rows. Such references are counted, not
// forbidden, because some are legal: they date from times when foreign keys were off.
#pragma once

#include <cstdint>
#include <vector>

#include "participant-sdk/databases/sqlite/api.h"
#include "participant-sdk/databases/sqlite/tables.h"

namespace vow::sqlite {

[[nodiscard]] std::uint64_t dangling_references(engine& database, const table& child,
                                                const std::vector<row>& rows);

}  // namespace vow::sqlite
