#include "participant-sdk/databases/sqlite/xa/guard_triggers.h"

#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace vow::sqlite {

namespace guards {
namespace {

constexpr std::array<std::string_view, for_each_table> events{"INSERT", "UPDATE", "DELETE"};
constexpr std::string_view is_held =
    "EXISTS (SELECT 1 FROM vow_branch WHERE state = 'prepared' AND kind = 'xa')";
constexpr std::string_view message =
    "VOW-5250: this database is held by a prepared branch; retry after its transaction finishes. To find "
    "the branch, run: SELECT xid, branch FROM vow_branch WHERE state = ''prepared''";

// Triggers are named by number rather than by table, because they follow a table that is renamed.
void put(engine& database, const table& on) {
  statement asked(
      database,
      "SELECT name FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ?1 AND name LIKE "
      "'vow\\_guard\\_%' ESCAPE '\\'");
  std::vector<std::string> old;
  asked.bind(1, on.name);
  while (asked.step()) old.push_back(asked.text(0));
  asked.reset();
  for (const std::string& name : old) execute(database, "DROP TRIGGER main." + in_quotes(name));
  const std::int64_t number =
      integer_of(database,
                 "SELECT coalesce(max(CAST(substr(name, 11) AS INTEGER)), 0) + 1 FROM main.sqlite_schema "
                 "WHERE type = 'trigger' AND name LIKE 'vow\\_guard\\_%' ESCAPE '\\'");
  for (const std::string_view event : events) {
    execute(database, "CREATE TRIGGER main.vow_guard_" + std::to_string(number) + "_" + std::string(event) +
                          " BEFORE " + std::string(event) + " ON " + in_quotes(on.name) + " WHEN " +
                          std::string(is_held) + " BEGIN SELECT RAISE(ABORT, '" + std::string(message) +
                          "'); END");
  }
}

}  // namespace

std::int64_t count(engine& database) {
  return integer_of(database,
                    "SELECT count(*) FROM main.sqlite_schema WHERE type = 'trigger' AND name LIKE "
                    "'vow\\_guard\\_%' ESCAPE '\\'");
}

void complete(engine& database, const tables& over) {
  for (const auto& [name, of] : over.all()) {
    if (of.can_have_triggers() && of.guards != for_each_table) put(database, of);
  }
}

}  // namespace guards

}  // namespace vow::sqlite
