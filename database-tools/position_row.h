// The row of vow_branch that holds the position of a resource in a cluster (docs/internals/participant-sql.md).
#pragma once

#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow {

class PositionRow {
 public:
  PositionRow(const sql::Dialect& syntax, const std::string& resource, std::uint32_t cluster_id)
      : syntax_(syntax),
        resource_(sql::substitute(syntax.text, sql::to_hex(resource))),
        cluster_id_(cluster_id),
        key_(fmt::format("p{:09x}", static_cast<std::uint64_t>(sql::scope_of(cluster_id, resource)) >> 28)) {}

  [[nodiscard]] record::store::identity read(const sql::RunFunction& run) const {
    return sql::read_identity(run, resource_, cluster_id_);
  }

  // Returns the statement that inserts the row with the position 0, unless it exists.
  [[nodiscard]] std::string insert_sql() const {
    return fmt::format(
        "insert into vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) "
        "values ('{}', '{}', {}, 'position', {}, 'permanent', 0, 0) {}",
        txn::to_string(txn::Xid()), key_, cluster_id_, resource_,
        sql::substitute(syntax_.on_conflict_ignore, "vow_branch"));
  }

  // Returns the statement that raises the position, unless that is below `expected`.
  [[nodiscard]] std::string raise_sql(std::int64_t position, std::int64_t expected) const {
    return fmt::format(
        "update vow_branch set deadline = {0} where xid = '{1}' and branch = '{2}' and deadline >= {3} and "
        "deadline < {0}",
        position, txn::to_string(txn::Xid()), key_, expected);
  }

 private:
  const sql::Dialect& syntax_;
  const std::string resource_;  // an SQL expression
  const std::uint32_t cluster_id_;
  const std::string key_;
};

}  // namespace vow
