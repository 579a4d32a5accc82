// The table vow_branch in SQLite, and local transactions that write it together with a program's work.
//
// The work may only do what branches may do (authorizer.h), although more would be possible here. Both use
// the same connection, so a program can compile a statement in one and run it again in the other.
//
// The work waits for a prepared branch of another transaction, as branches do. Waiting for one of the same
// transaction would be in vain: rows of vow_branch may be written beside it, but no work may be done.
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
