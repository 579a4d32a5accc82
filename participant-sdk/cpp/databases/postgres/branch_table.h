// The vow_branch table in PostgreSQL, and local transactions that update it with the application's work.
#pragma once

#include <mutex>
#include <string>
#include <string_view>

#include "participant-sdk/cpp/databases/sql/branch_table.h"

namespace vow::postgres {

class Server;
class Session;

extern const sql::Dialect dialect;

// Runs `statement` unless the table exists. Returns the table's schema.
std::string create_if_missing(Session& conn, std::string_view name, std::string_view statement);

// Thread-safe. The table is located through the session's search_path.
class RecordStore final : public sql::Store {
 public:
  RecordStore(Server& owner, std::chrono::milliseconds retention)
      : Store(dialect, retention), server_(owner) {}

  std::string create(const sql::TableSchema& schema) override;
  [[nodiscard]] bool is_locked(const sql::TableSchema& schema) override;
  [[nodiscard]] const char* writable_query() const override;
  void read_role(identity& found) override;
  void create_table() override;
  void detect_table() override;
  [[nodiscard]] bool table_exists() const override { return !branch_table().empty(); }
  void transact(const preparation& id, const transaction& work) override;

  // Returns the schema-qualified name, since the application may change search_path. Returns an empty string
  // if the table is missing or inaccessible.
  [[nodiscard]] std::string branch_table() const;
  // Returns a statement after which the unqualified name refers to that table, for the rest of the request.
  [[nodiscard]] std::string search_path_sql() const;

 private:
  void with_table(const std::string& operation, const TableUse& use) override;
  void with_replicated_table(const std::string& operation, const TableUse& use) override;
  void use_table(const std::string& operation, const TableUse& use, bool is_replicated);
  void if_table_exists(const sql::TableSchema& schema, const NamedTableUse& use) override;

  Server& server_;
  mutable std::mutex mutex_;
  std::string table_;  // guarded by mutex_
};

}  // namespace vow::postgres
