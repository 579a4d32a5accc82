// The tables of a database as a branch sees them: which columns are kept, by which key a row is found again,
// and in which tables changes cannot be followed.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "participant-sdk/databases/sqlite/api.h"

namespace vow::sqlite {

// Whether a table, index or trigger in the user's database belongs to Vow, or to SQLite.
[[nodiscard]] bool is_ours(std::string_view name);
[[nodiscard]] bool is_of_sqlite(std::string_view name);

struct table {
  std::string name;
  std::string sql;                   // that made it; if it changes, kept rows may no longer fit
  std::vector<std::string> key;      // the rowid under a name that no column hides, or the primary key
  std::vector<int> key_columns;      // their numbers, in a table WITHOUT ROWID; else empty
  std::vector<std::string> columns;  // all that an insert may name: no generated ones, nor those of `key`
  std::string refusal;               // why branches may not write to it; empty: they may
  bool refers = false;               // to other tables, by foreign keys
  std::size_t guards = 0;            // how many triggers of xa/guard_triggers.h it has

  // False for a virtual table, and for a part of such a table.
  [[nodiscard]] bool can_have_triggers() const { return !columns.empty() || !key.empty(); }
  [[nodiscard]] bool has_rowid() const { return key_columns.empty(); }

  // All of a row that matters, its key first.
  [[nodiscard]] std::string select() const;
  [[nodiscard]] std::string erase() const;
  // Uses ABORT, whatever the table's constraints say about conflicts: nothing may be replaced silently.
  [[nodiscard]] std::string insert() const;
  [[nodiscard]] std::string by_key() const;
};

class tables {
 public:
  // Reads the tables as they are now. Must not be called after changes of the schema that may still be rolled
  // back: another change could then lead to the same schema version.
  void refresh(engine& database);

  [[nodiscard]] const table* find(const std::string& name) const;
  [[nodiscard]] bool is_view(const std::string& name) const { return views_.contains(name); }
  // Whether writing a row can cause other changes or be refused: by triggers, foreign keys or checks.
  [[nodiscard]] bool has_rules() const { return has_rules_; }
  [[nodiscard]] const std::map<std::string, table>& all() const { return by_name_; }

 private:
  void add(engine& database, const std::string& name, const std::string& type, const std::string& sql,
           bool without_rowid);

  std::map<std::string, table> by_name_;
  std::set<std::string> views_;
  bool has_rules_ = false;
  std::int64_t seen_ = -1;  // the schema's version
};

}  // namespace vow::sqlite
