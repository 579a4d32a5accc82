// The vow_branch table in MariaDB and MySQL, and local transactions that update it atomically with the
// application's work.
//
// These transactions run at READ COMMITTED, where a lookup of a missing row takes no gap lock. Two
// transactions that lock the same gap and then insert into it would deadlock.
//
// The application may end the transaction by accident: with COMMIT, with DDL, or by continuing after a
// deadlock. A missing savepoint reveals this. Autocommit is off, so later statements are not committed, but
// statements before the application's own COMMIT stay committed.
#pragma once

#include <atomic>
#include <string>
#include <string_view>

#include "participant-sdk/cpp/databases/sql/branch_table.h"

namespace vow::mysql {

class Server;

extern const sql::Dialect dialect;

// Thread-safe. The table is in the connections' initial database.
class RecordStore final : public sql::Store {
 public:
  RecordStore(Server& owner, std::chrono::milliseconds retention)
      : Store(dialect, retention), server_(owner) {}

  std::string create(const sql::TableSchema& schema) override;
  [[nodiscard]] bool is_locked(const sql::TableSchema& schema) override;
  [[nodiscard]] const char* writable_query() const override;
  void create_table() override;
  void detect_table() override;
  [[nodiscard]] bool table_exists() const override { return table_exists_; }
  void transact(const preparation& id, const transaction& work) override;

 private:
  void with_table(const std::string& operation, const TableUse& use) override;
  void if_table_exists(const sql::TableSchema& schema, const NamedTableUse& use) override;

  Server& server_;
  std::atomic<bool> table_exists_{false};
};

}  // namespace vow::mysql
