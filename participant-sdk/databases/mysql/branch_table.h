// The table vow_branch in MariaDB or MySQL, and local transactions that write it together with a program's
// work.
//
// These transactions run in READ COMMITTED, where looking for a row that does not exist locks no gap. Two
// transactions that have locked the same gap and then insert into it would wait for each other.
//
// The program's work may end the transaction by accident: by COMMIT, by a change of tables, or by going on
// after a deadlock. This is noticed because the savepoint is gone. Autocommit is off, so that what the work
// does after that is not committed either. What it did before its own COMMIT stays committed.
#pragma once

#include <atomic>
#include <string>
#include <string_view>

#include "participant-sdk/databases/sql/branch_table.h"

namespace vow::mysql {

class server;

extern const sql::dialect dialect;

// The table's name with that of its database, since the work may have changed to another database.
[[nodiscard]] std::string table_in(const std::string& database);

// Thread-safe. The table is in the database that connections are opened in.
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
