// Payload of a prepared branch in vow_branch: the after-images of modified rows, applied at commit.
//
// Version 1 consists of, in order (see encoding.h):
// - the number 1;
// - the digest of the modified rows before the work;
// - the number of dangling foreign keys in the images;
// - the table count, and per table: name, CREATE statement, key count, keys, row count, rows (key first);
// - the count of sqlite_sequence rows, and per row: rowid, name, sequence.
//
// Identifying rows by key is sufficient, because nothing else may write while the branch is prepared. The
// digest verifies this: if a writer bypassed the guards, or VACUUM renumbered the rowids, the commit fails
// instead of overwriting the changes.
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
    std::vector<std::string> keys;  // encoded keys of the modified rows
    std::vector<row> rows;          // the modified rows that exist after the work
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

// Captures the after-images from the open transaction.
[[nodiscard]] kept_rows take(engine& database, const tables& now, const touched::keys& keys);
// Records the digest of the before-images and drops unchanged sequences. Call it after the rollback.
void compare_with_before(engine& database, const tables& now, kept_rows& is);
// Describes what has changed since the branch was prepared. Returns an empty string if nothing has.
[[nodiscard]] std::string changed_since(engine& database, const tables& now, const kept_rows& since);
// Applies the images. Foreign keys, triggers and CHECK constraints must be disabled, since they already ran.
void put_in_place(engine& database, const tables& now, const kept_rows& kept);

}  // namespace keeping

}  // namespace vow::sqlite
