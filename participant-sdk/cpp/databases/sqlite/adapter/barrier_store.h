// Implementation of record::store for SQLite: local transactions that update vow_branch atomically with the
// application's work.
//
// The work has the same restrictions as a branch (authorizer.h). Both use one connection, so the application
// could otherwise compile a statement here and run it in a branch.
//
// Like a branch, the work waits for a prepared branch of another transaction. Waiting for a branch of the
// same transaction would deadlock; in that case vow_branch may be updated, but no application callback may
// run.
#pragma once

#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/database.h"

namespace vow::sqlite {

// Thread-safe.
class RecordStore final : public sql::Store {
 public:
  RecordStore(Database& db, std::chrono::milliseconds retention) : Store(dialect, retention), db_(db) {}

  std::string create(const sql::TableSchema& schema) override;
  void create_table() override;
  // Any branch creates the table, and queries treat a missing one as empty.
  [[nodiscard]] bool table_exists() const override { return true; }
  // Has no key, because an open shared branch occupies the only connection that could read it.
  [[nodiscard]] std::string holder_key(const std::string&) override { return {}; }
  void transact(const preparation& id, const transaction& work) override;

 private:
  void with_table(const std::string& operation, const TableUse& use) override;
  void if_table_exists(const sql::TableSchema& schema, const NamedTableUse& use) override;

  Database& db_;
};

}  // namespace vow::sqlite
