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

#include "participant-sdk/cpp/databases/sqlite/api.h"
#include "participant-sdk/cpp/databases/sqlite/tables.h"
#include "participant-sdk/cpp/databases/sqlite/write_set.h"

namespace vow::sqlite {

struct RowImages {
  struct TableImages {
    std::string name;
    std::string sql;
    std::vector<std::string> keys;  // encoded keys of the modified rows
    std::vector<Row> rows;          // the modified rows that exist after the work
  };
  struct Sequence {
    std::int64_t rowid = 0;
    std::string name;
    Value last;
    bool operator==(const Sequence&) const = default;
  };

  std::uint64_t before_digest = 0;
  std::uint64_t dangling = 0;
  std::vector<TableImages> tables;
  std::vector<Sequence> sequences;

  static constexpr std::uint64_t version = 1;

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static RowImages decode(std::string_view payload);
};

namespace keeping {

// Captures the after-images from the open transaction.
[[nodiscard]] RowImages capture(Engine& database, const Tables& schema, const WriteSet::Keys& keys);
// Records the digest of the before-images and drops unchanged sequences. Call it after the rollback.
void record_before_state(Engine& database, const Tables& schema, RowImages& images);
// Describes what has changed since the branch was prepared. Returns an empty string if nothing has.
[[nodiscard]] std::string describe_changes(Engine& database, const Tables& schema, const RowImages& images);
// Applies the images. Foreign keys, triggers and CHECK constraints must be disabled, since they already ran.
void apply(Engine& database, const Tables& schema, const RowImages& images);

}  // namespace keeping

}  // namespace vow::sqlite
