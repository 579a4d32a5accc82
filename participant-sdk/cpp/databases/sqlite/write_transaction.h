// A SQLite write transaction that runs the application's statements: either a branch until prepare(), or the
// local transaction of an action callback.
//
// It begins once no prepared branch holds the database. It uses BEGIN IMMEDIATE, because a deferred
// transaction cannot upgrade to a writer if another has written in the meantime.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "participant-sdk/cpp/databases/sqlite/database.h"

namespace vow::sqlite {

class WriteTransaction {
 public:
  using Clock = Database::Clock;
  // Callback that runs first in the transaction. Returns a description of the branch that holds the database,
  // in which case the transaction waits and restarts, or an empty string to proceed.
  using HolderCheck = std::function<std::string(Engine& conn)>;

  // Waits for the connection and for the branch that holds the database, until options::lock_timeout expires,
  // `until` passes or `stop` is requested. Records modified keys in `writes`, unless it is null.
  WriteTransaction(Database& db, Clock::time_point until, const std::string& xid,
                   const HolderCheck& check_holder, WriteSet* writes, const std::stop_token& stop = {});
  // Rolls back unless committed.
  ~WriteTransaction();
  WriteTransaction(const WriteTransaction&) = delete;
  WriteTransaction& operator=(const WriteTransaction&) = delete;

  [[nodiscard]] sqlite3* connection() const { return lease_->connection(); }
  [[nodiscard]] Engine& cached() const { return lease_->cached(); }
  // Ends the application's statements. Throws if the transaction can no longer commit.
  void finish_work(const std::string& xid) const;
  // Returns nullopt on success, or SQLite's message if the outcome is unknown. Throws EngineError if the
  // transaction definitely did not commit.
  [[nodiscard]] std::optional<std::string> commit() const;

 private:
  // Returns a description of the database's holder, or an empty string if the transaction has begun.
  [[nodiscard]] std::string try_begin(Clock::time_point until, const HolderCheck& check_holder);
  void rollback() noexcept;

  Database& db_;
  std::unique_ptr<Database::Lease> lease_;
};

}  // namespace vow::sqlite
