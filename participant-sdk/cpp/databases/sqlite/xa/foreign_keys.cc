#include "participant-sdk/cpp/databases/sqlite/xa/foreign_keys.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace vow::sqlite {

namespace {

struct Reference {
  std::string parent;
  std::vector<std::pair<std::string, std::string>> columns;  // (child, parent)
};

// Returns the table's foreign keys. An unnamed parent column defaults to the parent's primary key.
std::vector<Reference> references_of(Engine& database, const std::string& child) {
  std::map<std::int64_t, Reference> by_number;
  Statement stmt(database,
                 "SELECT f.id, f.\"table\", f.\"from\", coalesce(f.\"to\", (SELECT name FROM "
                 "pragma_table_xinfo(f.\"table\", 'main') WHERE pk = f.seq + 1), '') "
                 "FROM pragma_foreign_key_list(?1, 'main') f ORDER BY f.id, f.seq");
  stmt.bind(1, child);
  while (stmt.step()) {
    Reference& ref = by_number[stmt.integer(0)];
    ref.parent = stmt.text(1);
    ref.columns.emplace_back(stmt.text(2), stmt.text(3));
  }

  std::vector<Reference> result;
  for (auto& [number, ref] : by_number) result.push_back(std::move(ref));
  return result;
}

// The parent column is the left operand so that its collation applies, as in SQLite's own checks.
std::string query(const Table& child, const Reference& ref) {
  std::string not_null;
  std::string matches;
  for (const auto& [child_column, parent_column] : ref.columns) {
    not_null += " AND c." + sql_quote(child_column) + " IS NOT NULL";
    matches +=
        (matches.empty() ? "p." : " AND p.") + sql_quote(parent_column) + " = c." + sql_quote(child_column);
  }

  std::string key;
  for (const std::string& item : child.key) {
    key += (key.empty() ? "c." : " AND c.") + sql_quote(item) + " = ?";
  }

  return "SELECT count(*) FROM main." + sql_quote(child.name) + " c WHERE " + key + not_null +
         " AND NOT EXISTS (SELECT 1 FROM main." + sql_quote(ref.parent) + " p WHERE " + matches + ")";
}

}  // namespace

std::uint64_t dangling_references(Engine& database, const Table& child, const std::vector<Row>& rows) {
  if (!child.has_foreign_keys) return 0;

  std::uint64_t count = 0;
  for (const Reference& item : references_of(database, child.name)) {
    const std::string parent_query =
        "SELECT count(*) FROM main.sqlite_schema WHERE type = 'table' AND name = " +
        sql_quote(item.parent, '\'') + " COLLATE NOCASE";
    const bool has_parent = query_integer(database, parent_query) > 0;
    const bool is_complete = std::all_of(item.columns.begin(), item.columns.end(),
                                         [](const auto& names) { return !names.second.empty(); });
    if (!has_parent || !is_complete) continue;

    Statement stmt(database, query(child, item));
    for (const Row& entry : rows) {
      stmt.bind_all({entry.begin(), entry.begin() + static_cast<std::ptrdiff_t>(child.key.size())});
      if (stmt.step()) count += static_cast<std::uint64_t>(stmt.integer(0));
      stmt.reset();
    }
  }
  return count;
}

}  // namespace vow::sqlite
