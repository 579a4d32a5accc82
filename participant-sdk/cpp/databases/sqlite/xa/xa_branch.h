// A branch in a SQLite database, with an emulated prepared state.
//
//    active ───prepare()──▶ prepared ──commit(), rollback()──▶ finished
//       │  prepare() failed or found the branch read-only          ▲
//       └──commit_one_phase(), rollback(), destructor──────────────┘
//
//    active     A SQLite write transaction is open, and the branch holds the connection.
//    prepared   The work is rolled back from the application's tables. The row images and the guard
//               triggers are committed and block other writers. This process holds nothing.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "participant-sdk/cpp/databases/sqlite/database.h"
#include "participant-sdk/cpp/databases/sqlite/write_set.h"
#include "participant-sdk/cpp/databases/sqlite/write_transaction.h"

#include "vow/branch.h"

namespace vow::sqlite {

class XaBranch final : public vow::branch {
 public:
  // SQLite has one writer, and a prepared branch may hold the whole database. Waits for the connection and
  // for such a branch until options::lock_timeout expires, `until` passes or `stop` is requested. Throws
  // already_prepared if an earlier request prepared this branch.
  XaBranch(Database& db, preparation id, Database::Clock::time_point until, const std::stop_token& stop = {});
  ~XaBranch() override = default;

  // Returns the connection for the application's statements, valid until prepare() or rollback(). Statements
  // that authorizer.h rejects fail with SQLITE_AUTH.
  [[nodiscard]] sqlite3* connection() const { return transaction_->connection(); }
  [[nodiscard]] void* handle() override { return connection(); }
  [[nodiscard]] bool access_row(const row_request& request) override;

  void begin_call() override;
  void end_call(bool keep) override;
  [[nodiscard]] prepare_result prepare() override;
  [[nodiscard]] bool can_commit_one_phase() const override { return true; }
  void commit_one_phase(const preparation& record_id) override;
  void commit() override;
  void rollback() override;

 private:
  // Returns a description of the database's holder, or an empty string if the work may begin.
  std::string try_start(Engine& conn) const;
  void check_record(Engine& conn) const;
  void run_savepoint_sql(std::string_view sql);
  void run_final_step(const std::function<void(Engine& conn)>& step);
  prepare_result store_images(Engine& conn);
  void commit_locally(Engine& conn, const preparation& record_id);

  Database& db_;
  const preparation id_;
  WriteSet writes_{db_.schema()};
  std::optional<WriteTransaction> transaction_;
  bool is_prepared_ = false;
  bool holds_locks_ = false;  // whether its reads must stay valid until the transaction finishes
};

}  // namespace vow::sqlite
