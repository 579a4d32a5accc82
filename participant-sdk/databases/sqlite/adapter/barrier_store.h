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

#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/database.h"

namespace vow::sqlite {

// Thread-safe.
class record_book final : public sql::book {
 public:
  record_book(database& in, std::chrono::milliseconds retention)
      : book(dialect, retention), in_(in), retention_(retention) {}

  void make() override;
  void transact(const preparation& as, const transaction& work) override;
  void clean() override;

 private:
  void with_table(const std::string& doing, const table_use& use) override;

  database& in_;
  const std::chrono::milliseconds retention_;
};

}  // namespace vow::sqlite
