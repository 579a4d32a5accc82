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

#include "participant-sdk/databases/sql/branch_table.h"

namespace vow::mysql {

class server;

extern const sql::dialect dialect;

// Returns the table name qualified with `database`, since the application may change the default database.
[[nodiscard]] std::string table_in(const std::string& database);

// Thread-safe. The table is in the connections' initial database.
class record_book final : public sql::book {
 public:
  record_book(server& in, std::chrono::milliseconds retention) : book(dialect, retention), in_(in) {}

  void make() override;
  void look_for_table() override;
  [[nodiscard]] bool is_there() const override { return is_there_; }
  void transact(const preparation& as, const transaction& work) override;

  static constexpr std::string_view table_sql =
      "CREATE TABLE IF NOT EXISTS vow_branch ("
      "xid CHAR(40) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,"
      "branch VARCHAR(10) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,"
      "nonce BIGINT UNSIGNED NOT NULL,"
      "kind VARCHAR(8) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,"
      "action VARCHAR(64) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,"
      "state VARCHAR(10) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,"
      "payload LONGBLOB,created_at BIGINT NOT NULL,deadline BIGINT NOT NULL,"
      "PRIMARY KEY (xid,branch),KEY vow_branch_state (state,created_at)) ENGINE=InnoDB";

 private:
  void with_table(const std::string& doing, const table_use& use) override;

  server& in_;
  std::atomic<bool> is_there_{false};
};

}  // namespace vow::mysql
