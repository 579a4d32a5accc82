// What a prepared branch keeps, in the payload of its row in vow_branch: the touched rows as the work left
// them, to be put in place at the commit.
//
//   version 1   the number 1; the digest of the touched rows as they were before the work; how many
//               references of kept rows lead nowhere; how many tables, and of each: its name, the statement
//               that made it, how many keys, the keys, how many rows, the rows (key first); how many rows of
//               sqlite_sequence, and of each: rowid, name, sequence
//
// While the branch is prepared, only its own end may write to the database, so it is enough to keep rows by
// key. The digest verifies this: if a writer bypassed the guards, or VACUUM renumbered the rowids, the commit
// notices it and does not overwrite the changes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "participant-sdk/databases/sqlite/api.h"
#include "participant-sdk/databases/sqlite/tables.h"
#include "participant-sdk/databases/sqlite/write_set.h"

namespace vow::sqlite {

struct kept_rows {
  struct of_table {
    std::string name;
    std::string sql;
    std::vector<std::string> keys;  // touched, encoded
    std::vector<row> rows;          // those of them that are there after the work
  };
  struct sequence {
    std::int64_t rowid = 0;
    std::string name;
    value last;
    bool operator==(const sequence&) const = default;
  };

  std::uint64_t before = 0;
  std::uint64_t dangling = 0;
  std::vector<of_table> tables;
  std::vector<sequence> sequences;

  static constexpr std::uint64_t version = 1;

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static kept_rows decode(std::string_view payload);
};

namespace keeping {

// The work as it is now, in the open transaction.
[[nodiscard]] kept_rows take(engine& database, const tables& now, const touched::keys& keys);
// To be called once the work is undone. Notes what was there before it, and which sequences it has changed.
void compare_with_before(engine& database, const tables& now, kept_rows& is);
// What is not as it was when the work was prepared, in words; empty if nothing has changed.
[[nodiscard]] std::string changed_since(engine& database, const tables& now, const kept_rows& since);
// Foreign keys, triggers and checks must be off, because they have already acted when the work was done.
void put_in_place(engine& database, const tables& now, const kept_rows& kept);

}  // namespace keeping

}  // namespace vow::sqlite
