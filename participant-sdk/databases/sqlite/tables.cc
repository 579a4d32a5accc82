#include "participant-sdk/databases/sqlite/tables.h"

#include <algorithm>
#include <utility>

namespace vow::sqlite {

// vow_fence counts as an application table, because branches update it with their work.
bool is_ours(std::string_view name) {
  return name.size() >= 4 && api->strnicmp(name.data(), "vow_", 4) == 0 && name != "vow_fence";
}
bool is_of_sqlite(std::string_view name) {
  return name.size() >= 7 && api->strnicmp(name.data(), "sqlite_", 7) == 0;
}

namespace {

std::string list(const std::vector<std::string>& names) {
  std::string text;
  for (const std::string& each : names) text += (text.empty() ? "" : ", ") + in_quotes(each);
  return text;
}

}  // namespace

std::string table::select() const {
  return "SELECT " + list(key) + (columns.empty() ? "" : ", " + list(columns)) + " FROM main." +
         in_quotes(name) + by_key();
}

std::string table::erase() const { return "DELETE FROM main." + in_quotes(name) + by_key(); }

std::string table::insert() const {
  std::string places = "?";
  for (std::size_t i = 1; i < key.size() + columns.size(); ++i) places += ", ?";
  return "INSERT OR ABORT INTO main." + in_quotes(name) + "(" + list(key) +
         (columns.empty() ? "" : ", " + list(columns)) + ") VALUES (" + places + ")";
}

std::string table::by_key() const {
  std::string text;
  for (const std::string& each : key) text += (text.empty() ? " WHERE " : " AND ") + in_quotes(each) + " = ?";
  return text;
}

namespace {

struct column {
  std::string name;
  std::string type;
  int key_place = 0;  // 1-based position in the primary key, or 0
  bool is_virtual = false;
  bool is_generated = false;
};

std::vector<column> columns_of(engine& database, const std::string& name) {
  std::vector<column> all;
  statement asked(database, "SELECT name, type, pk, hidden FROM pragma_table_xinfo(?1, 'main') ORDER BY cid");
  asked.bind(1, name);
  while (asked.step()) {
    const auto hidden = asked.integer(3);  // 2: virtual generated column, 3: stored generated column
    all.push_back(
        {asked.text(0), asked.text(1), static_cast<int>(asked.integer(2)), hidden == 2, hidden >= 2});
  }
  return all;
}

// Follows SQLite's rules for deriving affinity from the declared type.
bool has_real_affinity(const column& of) {
  const auto has = [&](const char* part) { return api->strlike(part, of.type.c_str(), 0) == 0; };
  if (has("%INT%") || has("%CHAR%") || has("%CLOB%") || has("%TEXT%") || has("%BLOB%")) return false;
  return has("%REAL%") || has("%FLOA%") || has("%DOUB%");
}

void find_rowid(table& into, const std::vector<column>& all) {
  for (const char* name : {"rowid", "_rowid_", "oid"}) {
    bool is_hidden = false;
    for (const column& each : all) is_hidden |= api->stricmp(each.name.c_str(), name) == 0;
    if (is_hidden) continue;
    into.key = {name};
    return;
  }
  into.refusal = "its columns shadow every alias of the rowid";
}

// SQLite's preupdate hook returns wrong values for some keys: it wrongly counts virtual columns, and takes a
// column's affinity from its position in the key instead of in the table. Such tables are rejected.
void find_primary_key(table& into, const std::vector<column>& all) {
  std::map<int, int> by_place;
  for (int i = 0; i < static_cast<int>(all.size()); ++i) {
    if (all[static_cast<std::size_t>(i)].key_place > 0)
      by_place[all[static_cast<std::size_t>(i)].key_place] = i;
  }
  bool virtual_before = false;
  int last = -1;
  for (const auto& [place, number] : by_place) {
    into.key.push_back(all[static_cast<std::size_t>(number)].name);
    into.key_columns.push_back(number);
    last = std::max(last, number);
    const bool is_misread =
        place - 1 != number && has_real_affinity(all[static_cast<std::size_t>(place - 1)]);
    if (is_misread) into.refusal = "its primary key comes after a REAL column";
  }
  for (int i = 0; i < last; ++i) virtual_before |= all[static_cast<std::size_t>(i)].is_virtual;
  if (virtual_before) into.refusal = "its primary key comes after a generated column";
}

bool refers(engine& database, const std::string& name) {
  statement asked(database, "SELECT count(*) FROM pragma_foreign_key_list(?1, 'main')");
  asked.bind(1, name);
  return asked.step() && asked.integer(0) > 0;
}

std::size_t guards_of(engine& database, const std::string& name) {
  statement asked(database,
                  "SELECT count(*) FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ?1 "
                  "AND name LIKE 'vow\\_guard\\_%' ESCAPE '\\'");
  asked.bind(1, name);
  return asked.step() ? static_cast<std::size_t>(asked.integer(0)) : 0;
}

table describe(engine& database, std::string name, std::string sql, bool without_rowid) {
  table is{.name = std::move(name),
           .sql = std::move(sql),
           .key = {},
           .key_columns = {},
           .columns = {},
           .refusal = {}};
  is.refers = refers(database, is.name);
  is.guards = guards_of(database, is.name);
  const std::vector<column> all = columns_of(database, is.name);
  if (without_rowid) {
    find_primary_key(is, all);
  } else {
    find_rowid(is, all);
  }
  for (const column& each : all) {
    const bool in_key = without_rowid && each.key_place > 0;
    if (!each.is_generated && !in_key) is.columns.push_back(each.name);
  }
  return is;
}

}  // namespace

void tables::refresh(engine& database) {
  const std::int64_t now = integer_of(database, "PRAGMA main.schema_version");
  if (now == seen_) return;
  by_name_.clear();
  views_.clear();
  has_rules_ = integer_of(database,
                          "SELECT count(*) FROM main.sqlite_schema WHERE type = 'trigger' AND name NOT LIKE "
                          "'vow\\_%' ESCAPE '\\' OR type = 'table' AND upper(sql) LIKE '%CHECK%'") > 0;
  statement asked(database,
                  "SELECT l.name, l.type, l.wr, coalesce(s.sql, '') FROM pragma_table_list l "
                  "LEFT JOIN main.sqlite_schema s ON s.name = l.name AND s.type IN ('table', 'view') "
                  "WHERE l.schema = 'main'");
  while (asked.step()) add(database, asked.text(0), asked.text(1), asked.text(3), asked.integer(2) != 0);
  seen_ = now;
}

const table* tables::find(const std::string& name) const {
  const auto at = by_name_.find(name);
  return at == by_name_.end() ? nullptr : &at->second;
}

void tables::add(engine& database, const std::string& name, const std::string& type, const std::string& sql,
                 bool without_rowid) {
  if (is_ours(name) || is_of_sqlite(name)) return;
  if (type == "view") {
    views_.insert(name);
  } else if (type == "table") {
    const table is = describe(database, name, sql, without_rowid);
    has_rules_ |= is.refers;
    by_name_.emplace(name, is);
  } else {
    table virtual_one;
    virtual_one.name = name;
    virtual_one.refusal =
        type == "virtual" ? "it is virtual: its changes cannot be tracked" : "it belongs to a virtual table";
    by_name_.emplace(name, std::move(virtual_one));
  }
}

}  // namespace vow::sqlite
