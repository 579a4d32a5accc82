// Cached schema information: the columns to capture for each table, the key that identifies its rows, and
// whether its changes can be tracked.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "participant-sdk/cpp/databases/sqlite/api.h"

namespace vow::sqlite {

// These return true if a table, index or trigger belongs to Vow or to SQLite, respectively.
[[nodiscard]] bool is_vow_object(std::string_view name);
[[nodiscard]] bool is_sqlite_object(std::string_view name);
// Returns true for vow_outbox and vow_inbox, into which branches may only insert.
[[nodiscard]] bool is_message_table(std::string_view name);

struct Table {
  std::string name;
  std::string sql;                   // CREATE statement; row images may not fit if it changes
  std::vector<std::string> key;      // an unshadowed alias of the rowid, or the primary key
  std::vector<int> key_columns;      // column indexes of the key if WITHOUT ROWID, else empty
  std::vector<std::string> columns;  // insertable columns: neither generated nor part of `key`
  std::string rejection_reason;      // why branches cannot write to the table; empty if they can
  bool has_foreign_keys = false;     // whether the table has foreign keys
  std::size_t guards = 0;            // number of guard triggers (xa/guard_triggers.h)

  // Returns false for virtual tables and their shadow tables.
  [[nodiscard]] bool can_have_triggers() const { return !columns.empty() || !key.empty(); }
  [[nodiscard]] bool has_rowid() const { return key_columns.empty(); }

  // Returns a SELECT of one row by key, with the key columns first.
  [[nodiscard]] std::string select() const;
  [[nodiscard]] std::string erase() const;
  // Returns an INSERT OR ABORT, so that the table's conflict clauses cannot silently replace a row.
  [[nodiscard]] std::string insert() const;
  [[nodiscard]] std::string where_key() const;
};

class Tables {
 public:
  // Reloads the schema if its version has changed. Must not be called after uncommitted schema changes: after
  // a rollback, a different change could reach the same version.
  void refresh(Engine& database);

  [[nodiscard]] const Table* find(const std::string& name) const;
  [[nodiscard]] bool is_view(const std::string& name) const { return views_.contains(name); }
  // Returns true if any table has triggers, foreign keys or CHECK constraints.
  [[nodiscard]] bool has_rules() const { return has_rules_; }
  [[nodiscard]] const std::map<std::string, Table>& all() const { return by_name_; }

 private:
  void add(Engine& database, const std::string& name, const std::string& type, const std::string& sql,
           bool without_rowid);

  std::map<std::string, Table> by_name_;
  std::set<std::string> views_;
  bool has_rules_ = false;
  std::int64_t schema_version_ = -1;  // schema version at the last refresh()
};

}  // namespace vow::sqlite
