// Implementation of vow::database for PostgreSQL: the connection pool and the operations on prepared
// branches, regardless of which process prepared them.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/databases/postgres/branch_table.h"
#include "participant-sdk/databases/postgres/errors.h"
#include "participant-sdk/databases/postgres/session.h"
#include "participant-sdk/databases/sql/pool.h"
#include "participant-sdk/databases/sql/side_connection.h"

#include "vow/database.h"

namespace vow::postgres {

// Thread-safe.
class server final : public database {
 public:
  using lease = sql::pool<session>::lease;
  using time_point = std::chrono::steady_clock::time_point;

  server(sql::connect_function connect, options how);

  [[nodiscard]] std::unique_ptr<branch> begin(const beginning& how) override;
  void commit_prepared(const preparation& which) override { end(true, which); }
  void rollback_prepared(const preparation& which) override { end(false, which); }
  // Returns the oldest first. Skips transactions that are not Vow's, and those of other databases, which this
  // connection cannot finish.
  [[nodiscard]] std::vector<found> list_prepared() override;
  // Holds the lock on a dedicated connection, so that it is released if the process dies.
  bool alone(const std::function<void()>& task) override;
  [[nodiscard]] record_book* records() override { return &records_; }
  [[nodiscard]] std::string make_fence_table() override;
  [[nodiscard]] std::vector<std::int64_t> waiting(const std::vector<std::int64_t>& sessions,
                                                  std::chrono::milliseconds at_least) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> examine() override;

  // The remaining methods are internal to the adapter.

  [[nodiscard]] const options& how() const { return options_; }
  // Priority for pooled connections. Branches leave spare connections for action callbacks, and both leave
  // some for phase two, which releases the locks that they may be waiting for.
  enum class purpose : std::uint8_t { end, step, work };
  [[nodiscard]] lease take(purpose of = purpose::end, const std::stop_token& stop = {});
  [[nodiscard]] lease take(time_point until) { return sessions_.take(until); }
  // Returns a connection for optional queries. Throws unless one is free at the lowest priority.
  [[nodiscard]] lease take_spare() {
    return sessions_.take(std::chrono::steady_clock::now(),
                          static_cast<std::size_t>(purpose::work) * sessions_.reserve());
  }
  // Replaces a dead session with a new one, and closes all idle sessions.
  void replace_dead(lease& one);
  [[nodiscard]] std::size_t idle() const { return sessions_.idle(); }
  void drop_idle() { sessions_.drop_idle(); }

  // Commits or rolls back a prepared branch, retrying on other connections if the response is lost. If the
  // branch is not found, determines why (nonce.h) and throws unless it already has the requested outcome.
  // `origin` is the database that prepared it, or null if that is unknown.
  void end(bool commits, const preparation& which, const identity* home = nullptr);

  // Executes a row request; defined in rows.cc. Throws sql::failure. After a lock timeout, the message names
  // the lock holder if this role can see it.
  [[nodiscard]] bool ask(session& on, const row_request& about);

  // Calls `read` with a pooled session. Calls it again if an idle connection turns out to be dead.
  void reading(const std::string& doing, const std::function<void(session& on)>& read);
  [[nodiscard]] sql::answer read(const std::string& doing, const std::string& query);

  static constexpr std::chrono::milliseconds retry_pause{20};

 private:
  [[nodiscard]] std::unique_ptr<session> open() const;
  // Returns false and sets `problem` if the attempt must be retried.
  [[nodiscard]] static bool try_to_end(lease& on, bool commits, const preparation& which,
                                       const identity* home, std::string& problem);

  const sql::connect_function connect_;
  const options options_;
  sql::pool<session> sessions_;
  sql::side_connection beside_{connect_, &is_lost, "set session authorization default; reset role"};
  record_book records_{*this, options_.retention};
};

}  // namespace vow::postgres
