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

struct row_images {
  struct table_images {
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

  std::uint64_t before_digest = 0;
  std::uint64_t dangling = 0;
  std::vector<table_images> tables;
  std::vector<sequence> sequences;

  static constexpr std::uint64_t version = 1;

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static row_images decode(std::string_view payload);
};

namespace keeping {

// Captures the after-images from the open transaction.
[[nodiscard]] row_images capture(engine& database, const tables& schema, const write_set::keys& keys);
// Records the digest of the before-images and drops unchanged sequences. Call it after the rollback.
void record_before_state(engine& database, const tables& schema, row_images& images);
// Describes what has changed since the branch was prepared. Returns an empty string if nothing has.
[[nodiscard]] std::string describe_changes(engine& database, const tables& schema, const row_images& images);
// Applies the images. Foreign keys, triggers and CHECK constraints must be disabled, since they already ran.
void apply(engine& database, const tables& schema, const row_images& images);

}  // namespace keeping

}  // namespace vow::sqlite
