// A connection, the server that it leads to, and how its session is reset.
#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "vow/postgres/options.h"
#include "vow/sql.h"

namespace vow::postgres {

// Identifies a database. The timeline changes when a standby takes over, whether or not it has all that was
// promised.
struct identity {
  std::uint64_t system = 0;    // drawn by initdb
  std::uint64_t timeline = 0;  // 0: it is a standby
  std::uint64_t database = 0;

  bool operator==(const identity&) const = default;
  // 1 to 255. It is another one on the next timeline, and most likely in another database.
  [[nodiscard]] std::uint64_t tag() const { return (system % 255 + timeline + database) % 255 + 1; }
  [[nodiscard]] std::string text() const {
    return fmt::format("system {}, timeline {}, database {}", system, timeline, database);
  }
};

// The server process of a session. Its number may be used again later; number and start time are unique.
struct server_process {
  std::int64_t number = 0;
  std::string began;  // empty if this role may not know; then the number alone must do
};

// Not thread-safe.
class session {
 public:
  session(std::unique_ptr<sql::connection> on, const options& how);

  [[nodiscard]] const server_process& process() const { return process_; }
  [[nodiscard]] const vow::postgres::identity& identity() const { return identity_; }
  // Behind a transaction pooler, a connection outlasts a failover.
  [[nodiscard]] vow::postgres::identity identity_now();

  // Throws sql::failure.
  sql::answer run(const std::string& sql) { return connection_->run(sql); }
  // What the program works with, until end_work().
  [[nodiscard]] void* begin_work() { return connection_->begin_work(); }
  void end_work() { connection_->end_work(); }
  // What the server said, if `why` was thrown by run() or by the program's work.
  [[nodiscard]] sql::problem problem_of(const std::exception& why) const;

  // What is known of the transaction of the work at its end.
  struct end_of_work {
    std::string mark;  // begin.h
    bool is_serializable = false;
    std::optional<std::int64_t> number;  // none: nothing was written
  };
  // Checks deferred constraints first, since what they run may write, under the role and the settings of the work.
  [[nodiscard]] end_of_work inspect();

  // Ends any open transaction, and removes what the work has left in the session. Prepared statements stay,
  // because libpqxx relies on them.
  void renew();
  // After inspect(): resets what can be reset inside a transaction that is to be prepared. This includes the role, because the
  // role that prepares a transaction owns it.
  [[nodiscard]] std::string as_new() const;
  // Resets everything, inside a transaction that is to be committed.
  [[nodiscard]] std::string all_as_new() const;
  // Statements for the beginning of each transaction in which the program works: the role that the connect function has
  // set. Empty: that of the login.
  [[nodiscard]] const std::string& work_role() const { return work_role_; }
  // Runs a statement of Vow's own in such a transaction.
  sql::answer run_as_login(const std::string& sql);
  // The last call for a session that is as new and is not kept.
  void hand_back() noexcept;

 private:
  const std::unique_ptr<sql::connection> connection_;
  const bool may_plan_;
  std::string settings_;  // statements that bring back those of the connection
  std::string role_;      // of the login
  std::string work_role_;
  std::string at_last_;          // statements that bring back what Vow alone needs otherwise
  bool has_other_role_ = false;  // was found by inspect()
  server_process process_;
  vow::postgres::identity identity_;
};

// A message of the server or of libpqxx, without the line end.
[[nodiscard]] std::string trimmed(std::string words);
// Whether the connection is unusable, and the statement that was running may or may not have taken effect.
[[nodiscard]] bool is_lost(const sql::problem& why);
// Whether a statement that ends a transaction may have taken effect although it failed so. A cancellation may come
// after the server has done it.
[[nodiscard]] bool leaves_doubt(const sql::problem& why);
// Whether the same work may succeed in a new transaction.
[[nodiscard]] bool is_passing(const sql::problem& why);

}  // namespace vow::postgres
