#include "participant-sdk/databases/sqlite/branch_table.h"

#include <fmt/format.h>

const vow::sql::dialect vow::sqlite::dialect{
    .now = "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)",
    .text = "CAST(x'{}' AS TEXT)",
    .quote = '`',  // SQLite treats an unknown double-quoted name as a string
    .literal = [](const vow::column_value& of) {
      return of.is_number() ? of.text() : in_quotes(of.text(), '\'');
    }};

namespace vow::sqlite::records {
namespace {

std::optional<record::row> row_in(statement& asked) {
  if (!asked.step()) return {};
  return record::row{{asked.text(0), asked.text(1), static_cast<std::uint64_t>(asked.integer(2))},
                     record::kind_of(asked.text(3)),
                     asked.text(4),
                     record::state_of(asked.text(5)),
                     asked.blob(6)};
}

std::string select_where(std::string_view condition) {
  return fmt::format("SELECT xid, branch, nonce, kind, action, state, payload FROM main.vow_branch WHERE {}",
                     condition);
}

}  // namespace

bool exist(engine& database) {
  return integer_of(database,
                    "SELECT count(*) FROM main.sqlite_schema WHERE type = 'table' AND name = 'vow_branch'") >
         0;
}

void make(engine& database) {
  if (exist(database)) return;
  execute(database,
          "CREATE TABLE main.vow_branch(xid TEXT NOT NULL, branch TEXT NOT NULL, nonce INTEGER NOT NULL, "
          "kind TEXT NOT NULL, action TEXT NOT NULL, state TEXT NOT NULL, payload BLOB, "
          "created_at INTEGER NOT NULL, deadline INTEGER NOT NULL, PRIMARY KEY(xid, branch));"
          "CREATE UNIQUE INDEX main.vow_branch_one_prepared ON vow_branch(state) "
          "WHERE state = 'prepared' AND kind = 'xa';"
          "CREATE INDEX main.vow_branch_state ON vow_branch(state, created_at)");
}

std::optional<record::row> find(engine& database, const preparation& which) {
  statement asked(database, select_where("xid = ?1 AND branch = ?2"));
  return row_in(asked.bind(1, which.xid).bind(2, which.branch));
}

std::optional<record::row> holder(engine& database) {
  statement asked(database, select_where("state = 'prepared' AND kind = 'xa'"));
  return row_in(asked);
}

std::string says_who_holds(const preparation& holder) {
  return holder.name() + ", which is prepared and waits for the outcome of its transaction";
}

bool add(engine& database, const record::row& one) {
  statement put(
      database,
      fmt::format("INSERT OR IGNORE INTO main.vow_branch(xid, branch, nonce, kind, action, state, payload, "
                  "created_at, deadline) SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, {0}, ?8 WHERE ?9 OR {0} < ?8",
                  dialect.now));
  put.bind(1, one.which.xid).bind(2, one.which.branch).bind(3, static_cast<std::int64_t>(one.which.nonce));
  put.bind(4, name(one.kind)).bind(5, one.action).bind(6, name(one.state));
  if (!one.payload.empty()) put.bind_blob(7, one.payload);
  put.bind(8, record::deadline_ms_of(one.which)).bind(9, std::int64_t{one.although_late}).run();
  return api->changes(database) > 0;
}

void change(engine& database, const preparation& which, record::state to, std::string_view payload) {
  statement put(database, fmt::format("UPDATE main.vow_branch SET state = ?1, payload = ?2, created_at = {} "
                                      "WHERE xid = ?3 AND branch = ?4",
                                      dialect.now));
  if (!payload.empty()) put.bind_blob(2, payload);
  put.bind(1, name(to)).bind(3, which.xid).bind(4, which.branch).run();
}

bool is_past_deadline(engine& database, const std::string& xid) {
  return integer_of(database, fmt::format("SELECT {}", dialect.now)) >= record::deadline_ms_of(xid);
}

std::vector<record::book::listed> list(engine& database, bool have_ended, std::size_t at_most) {
  if (!exist(database)) return {};
  const auto run = [&](const std::string& sql) { return answer_to(database, sql); };
  return sql::list_records(run, dialect, "kind <> 'step'", have_ended, at_most);
}

int clean(engine& database, std::chrono::milliseconds retention) {
  statement remove(
      database,
      fmt::format(
          "DELETE FROM main.vow_branch WHERE rowid IN (SELECT rowid FROM main.vow_branch WHERE state IN "
          "('committed', 'cancelled') AND created_at < {0} - ?1 AND deadline < {0} - ?1 LIMIT {1})",
          dialect.now, clean_max));
  remove.bind(1, std::int64_t{retention.count()}).run();
  return api->changes(database);
}

}  // namespace vow::sqlite::records
