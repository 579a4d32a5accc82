#include "participant-sdk/cpp/databases/sqlite/xa/guard_triggers.h"

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace vow::sqlite {

namespace guards {
namespace {

constexpr std::array<std::string_view, 3> events{"INSERT", "UPDATE", "DELETE"};
constexpr std::string_view is_held =
    "EXISTS (SELECT 1 FROM vow_branch WHERE state = 'prepared' AND kind = 'xa')";
constexpr std::string_view message =
    "VOW-5250: this database is held by a prepared branch; retry after its transaction finishes. To find "
    "the branch, run: SELECT xid, branch FROM vow_branch WHERE state = ''prepared''";

// Triggers are named by number rather than by table, because they follow a table that is renamed.
void create_triggers(Engine& database, const Table& target) {
  // Drop the remains of an incomplete set.
  Statement stmt(database,
                 "SELECT name FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ?1 AND name LIKE "
                 "'vow\\_guard\\_%' ESCAPE '\\'");
  std::vector<std::string> old;
  stmt.bind(1, target.name);
  while (stmt.step()) old.push_back(stmt.text(0));
  stmt.reset();
  for (const std::string& name : old) run_script(database, "DROP TRIGGER main." + sql_quote(name));

  const std::int64_t number =
      query_integer(database,
                    "SELECT coalesce(max(CAST(substr(name, 11) AS INTEGER)), 0) + 1 FROM main.sqlite_schema "
                    "WHERE type = 'trigger' AND name LIKE 'vow\\_guard\\_%' ESCAPE '\\'");

  for (const std::string_view event : std::span(events).first(needed_by(target))) {
    run_script(database, "CREATE TRIGGER main.vow_guard_" + std::to_string(number) + "_" +
                             std::string(event) + " BEFORE " + std::string(event) + " ON " +
                             sql_quote(target.name) + " WHEN " + std::string(is_held) +
                             " BEGIN SELECT RAISE(ABORT, '" + std::string(message) + "'); END");
  }
}

}  // namespace

std::size_t needed_by(const Table& target) { return is_message_table(target.name) ? 1 : events.size(); }

std::int64_t count(Engine& database) {
  return query_integer(database,
                       "SELECT count(*) FROM main.sqlite_schema WHERE type = 'trigger' AND name LIKE "
                       "'vow\\_guard\\_%' ESCAPE '\\'");
}

void create_missing(Engine& database, const Tables& schema) {
  for (const auto& [name, target] : schema.all()) {
    if (target.can_have_triggers() && target.guards != needed_by(target)) create_triggers(database, target);
  }
}

}  // namespace guards

}  // namespace vow::sqlite
