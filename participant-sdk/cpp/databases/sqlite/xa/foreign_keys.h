// Counts dangling foreign keys in row images. SQLite checks foreign keys during the work and again at
// prepare(). The commit applies the images without these checks and compares this count instead, so it fails
// if a writer that bypassed the guards deleted parent rows. Dangling references are counted rather than
// forbidden, because some may date from when foreign keys were off.
#pragma once

#include <cstdint>
#include <vector>

#include "participant-sdk/cpp/databases/sqlite/api.h"
#include "participant-sdk/cpp/databases/sqlite/tables.h"

namespace vow::sqlite {

[[nodiscard]] std::uint64_t dangling_references(Engine& database, const Table& child,
                                                const std::vector<Row>& rows);

}  // namespace vow::sqlite
