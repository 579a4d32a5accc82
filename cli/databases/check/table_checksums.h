// Checksums of the rows in an application's tables, and their comparison.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cli/databases/database_flags.h"

namespace vow::cli {

enum class TableKind : std::uint8_t { ordinary, without_transactions, outbox };

struct TableChecksums {
  TableKind kind = TableKind::ordinary;
  std::vector<std::uint64_t> rows{};  // sorted
};
// The key is the database's URL and the table's name.
using Checksums = std::map<std::pair<std::string, std::string>, TableChecksums>;

// Reads the committed rows of all tables, except those that match a pattern in `ignored`. Of Vow's tables, it reads
// only the outbox. If a branch has locked a whole table, as TRUNCATE does, the table keeps its entry in `if_locked`.
// Throws CommandFailed if any other table is unreadable, or if a database has none.
[[nodiscard]] Checksums read_checksums(const Databases& databases, const std::vector<std::string>& ignored,
                                       const Checksums& if_locked = {});

// Rows are compared without their keys, so a row that disappears and one that appears count as one changed row.
struct TableChange {
  std::string database;
  std::string table;
  TableKind kind = TableKind::ordinary;
  std::size_t added = 0;
  std::size_t changed = 0;
  std::size_t removed = 0;
};
using TableChanges = std::vector<TableChange>;

[[nodiscard]] TableChanges compare_checksums(const Checksums& before, const Checksums& after);

}  // namespace vow::cli
