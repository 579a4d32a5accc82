// The vow_branch table (record.h) in SQLite. Rows of kind "xa" have this life cycle:
//
//                        prepare()               commit
//    (no row) ─────────────────────▶ prepared ───────────▶ committed ──┐
//       │                               │ rollback                     │ past deadline and retention
//       │ rollback before the work      ▼                              ▼
//       └──────────────────────────▶ cancelled ──────────────────▶ (no row)
//
// At most one such row is prepared. It acts as a write lock on the whole database, enforced by the guard
// triggers (xa/guard_triggers.h). Its payload holds the row images (xa/row_images.h), and is NULL in other
// states.
//
// A `committed` row makes commit idempotent. A `cancelled` row makes rollback idempotent and rejects work
// that arrives after the rollback. Rows can be removed after the deadline, because no work begins after it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/api.h"

namespace vow::sqlite {

extern const sql::Dialect dialect;

namespace records {

[[nodiscard]] bool table_exists(Engine& database, const sql::TableSchema& schema = sql::branch_schema);
// Creates the table if it is missing, within the open transaction.
void create_table(Engine& database);
// Returns the prepared branch that holds the database, if any.
[[nodiscard]] std::optional<record::row> holder(Engine& database);
[[nodiscard]] std::string describe_holder(const preparation& holder);

// See record::rows.
[[nodiscard]] bool add(Engine& database, const record::row& entry);
[[nodiscard]] std::optional<record::row> find(Engine& database, const preparation& id);
void update(Engine& database, const preparation& id, record::state new_state, std::string_view payload = {});
[[nodiscard]] bool is_past_deadline(Engine& database, const std::string& xid);

// Like sql::Store::list() or list_finished(), but includes rows of kind "xa".
[[nodiscard]] std::vector<record::store::row_summary> list(Engine& database, bool finished, std::size_t limit,
                                                           std::string_view condition = "kind <> 'step'");

}  // namespace records

}  // namespace vow::sqlite
