#include "participant-sdk/databases/sqlite/xa/foreign_keys.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace vow::sqlite {

namespace {

struct reference {
  std::string parent;
  std::vector<std::pair<std::string, std::string>> columns;  // (child, parent)
};

// Returns the table's foreign keys. An unnamed parent column defaults to the parent's primary key.
std::vector<reference> references_of(engine& database, const std::string& child) {
  std::map<std::int64_t, reference> by_number;
  statement asked(database,
                  "SELECT f.id, f.\"table\", f.\"from\", coalesce(f.\"to\", (SELECT name FROM "
                  "pragma_table_xinfo(f.\"table\", 'main') WHERE pk = f.seq + 1), '') "
                  "FROM pragma_foreign_key_list(?1, 'main') f ORDER BY f.id, f.seq");
  asked.bind(1, child);
  while (asked.step()) {
    reference& is = by_number[asked.integer(0)];
    is.parent = asked.text(1);
    is.columns.emplace_back(asked.text(2), asked.text(3));
  }
  std::vector<reference> all;
  for (auto& [number, is] : by_number) all.push_back(std::move(is));
  return all;
}

// The parent column is the left operand so that its collation applies, as in SQLite's own checks.
std::string query(const table& child, const reference& is) {
  std::string wanted;
  std::string matches;
  for (const auto& [from, to] : is.columns) {
    wanted += " AND c." + in_quotes(from) + " IS NOT NULL";
    matches += (matches.empty() ? "p." : " AND p.") + in_quotes(to) + " = c." + in_quotes(from);
  }
  std::string key;
  for (const std::string& each : child.key)
    key += (key.empty() ? "c." : " AND c.") + in_quotes(each) + " = ?";
  return "SELECT count(*) FROM main." + in_quotes(child.name) + " c WHERE " + key + wanted +
         " AND NOT EXISTS (SELECT 1 FROM main." + in_quotes(is.parent) + " p WHERE " + matches + ")";
}

}  // namespace

std::uint64_t dangling_references(engine& database, const table& child, const std::vector<row>& rows) {
  if (!child.refers) return 0;
  std::uint64_t count = 0;
  for (const reference& each : references_of(database, child.name)) {
    const bool has_parent = integer_of(database,
                                       "SELECT count(*) FROM main.sqlite_schema WHERE type = 'table' "
                                       "AND name = " +
                                           in_quotes(each.parent, '\'') + " COLLATE NOCASE") > 0;
    const bool is_whole = std::all_of(each.columns.begin(), each.columns.end(),
                                      [](const auto& names) { return !names.second.empty(); });
    if (!has_parent || !is_whole) continue;
    statement asked(database, query(child, each));
    for (const row& one : rows) {
      asked.bind_all({one.begin(), one.begin() + static_cast<std::ptrdiff_t>(child.key.size())});
      if (asked.step()) count += static_cast<std::uint64_t>(asked.integer(0));
      asked.reset();
    }
  }
  return count;
}

}  // namespace vow::sqlite
