// The table vow_branch (record.h) in SQLite, and what its rows of kind "xa" mean.
//
//                       prepare()               commit
//   (no row) ─────────────────────▶ prepared ───────────▶ committed ──┐
//      │                               │ rollback                     │ past deadline and retention
//      │ rollback before the work      ▼                              ▼
//      └──────────────────────────▶ cancelled ──────────────────▶ (no row)
//
//   state         at most one row of this kind is prepared: it holds the whole database for writers, as a
//                 write transaction of SQLite's own does, and the triggers vow_guard_... (xa/guard_triggers.h) refuse
//                 all writers while it is
//   payload       prepared: the kept rows (xa/row_images.h); else NULL
//
// `committed` answers a second commit, `cancelled` a second rollback, and the work that comes after its
// rollback. Rows can go once the deadline is past, since no work begins after it.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "participant-sdk/databases/sql/branch_table.h"
#include "participant-sdk/databases/sqlite/api.h"

namespace vow::sqlite {

extern const sql::dialect dialect;

namespace records {

[[nodiscard]] bool exist(engine& database);
// In the open transaction.
void make(engine& database);
// The one that holds the database.
[[nodiscard]] std::optional<record::row> holder(engine& database);
[[nodiscard]] std::string says_who_holds(const preparation& holder);

// As those of record::rows.
[[nodiscard]] bool add(engine& database, const record::row& one);
[[nodiscard]] std::optional<record::row> find(engine& database, const preparation& which);
void change(engine& database, const preparation& which, record::state to, std::string_view payload = {});
[[nodiscard]] bool is_past_deadline(engine& database, const std::string& xid);

// As record::book::list(), with those of kind "xa".
[[nodiscard]] std::vector<record::book::listed> list(engine& database, bool have_ended, std::size_t at_most);

// Removes rows of all kinds that ended longer ago than `retention`. Returns how many: at most clean_max, so
// that nobody waits long.
inline constexpr int clean_max = 1'000;
int clean(engine& database, std::chrono::milliseconds retention);

}  // namespace records

}  // namespace vow::sqlite
