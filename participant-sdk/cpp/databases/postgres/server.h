// Implementation of vow::database for PostgreSQL: the connection pool and the operations on prepared
// branches, regardless of which process prepared them.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/postgres/branch_table.h"
#include "participant-sdk/cpp/databases/postgres/errors.h"
#include "participant-sdk/cpp/databases/postgres/session.h"
#include "participant-sdk/cpp/databases/sql/pool.h"
#include "participant-sdk/cpp/databases/sql/side_connection.h"
#include "participant-sdk/cpp/databases/sql/write_predictor.h"

#include "vow/database.h"

namespace vow::postgres {

// Thread-safe.
class Server final : public database {
 public:
  using Lease = sql::Pool<Session>::Lease;
  using TimePoint = std::chrono::steady_clock::time_point;

  Server(sql::connect_function connect, options opts);

  [[nodiscard]] std::unique_ptr<branch> begin(const begin_request& request) override;
  void commit_prepared(const preparation& id) override { finish(true, id); }
  void rollback_prepared(const preparation& id) override { finish(false, id); }
  // Returns the oldest first. Skips transactions that are not Vow's, and those of other databases, which this
  // connection cannot finish.
  [[nodiscard]] std::vector<prepared_branch> list_prepared() override;
  // Holds the lock in a transaction on a dedicated connection, so that it is released if the process dies.
  bool try_run_exclusive(const std::function<void()>& task) override;
  [[nodiscard]] RecordStore* records() override { return &records_; }
  [[nodiscard]] std::string create_fence_table() override;
  [[nodiscard]] std::vector<std::int64_t> blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                           std::chrono::milliseconds min_wait) override;
  [[nodiscard]] bool is_blocked_by(std::int64_t session, const std::string& xid,
                                   const std::vector<std::int64_t>& prepared_sessions) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> diagnose() override;

  // The remaining methods are internal to the adapter.

  [[nodiscard]] const options& config() const { return options_; }
  [[nodiscard]] sql::WritePredictor& predictor() { return predictor_; }
  // Priority for pooled connections. Branches leave spare connections for action callbacks, and both leave
  // some for phase two, which releases the locks that they may be waiting for.
  enum class Purpose : std::uint8_t { phase_two, step, work };
  [[nodiscard]] Lease acquire(Purpose priority = Purpose::phase_two, const std::stop_token& stop = {});
  [[nodiscard]] Lease acquire(TimePoint until) {
    return (options_.phase_two_connect ? phase_two_sessions_ : sessions_).acquire(until);
  }
  // Returns a connection for optional queries. Throws unless one is free at the lowest priority.
  [[nodiscard]] Lease acquire_spare() {
    return sessions_.acquire(std::chrono::steady_clock::now(),
                             static_cast<std::size_t>(Purpose::work) * sessions_.reserve());
  }
  // Replaces a dead session with a new one, and closes all idle sessions.
  void replace_dead(Lease& conn);
  [[nodiscard]] std::size_t idle() const { return sessions_.idle(); }
  void drop_idle() {
    sessions_.drop_idle();
    phase_two_sessions_.drop_idle();
  }

  // Commits or rolls back a prepared branch, retrying on other connections if the response is lost. If the
  // branch is not found, determines why (nonce.h) and throws unless it already has the requested outcome.
  // `origin` is the database that prepared it, or null if that is unknown.
  void finish(bool is_commit, const preparation& id, const Identity* origin = nullptr,
              bool may_have_standby = true);

  // Executes a row request; defined in rows.cc. Throws sql::failure. After a lock timeout, the message names
  // the lock holder if this role can see it.
  [[nodiscard]] bool execute_row_request(Session& conn, const row_request& request);

  // Calls `read` with a pooled session. Calls it again if an idle connection turns out to be dead.
  void with_session(const std::string& operation, const std::function<void(Session& conn)>& read);
  [[nodiscard]] sql::query_result read(const std::string& operation, const std::string& query);

  static constexpr std::chrono::milliseconds retry_backoff{20};

 private:
  [[nodiscard]] sql::Pool<Session> make_pool(const sql::connect_function& connect) const;
  [[nodiscard]] std::unique_ptr<Session> open(const sql::connect_function& connect) const;
  // Returns false and sets `problem` if the attempt must be retried.
  [[nodiscard]] static bool try_finish(Lease& conn, bool is_commit, const preparation& id,
                                       const Identity* origin, bool may_have_standby, std::string& problem);

  const sql::connect_function connect_;
  const options options_;
  const sql::connect_function phase_two_connect_;
  sql::Pool<Session> sessions_;
  sql::Pool<Session> phase_two_sessions_;  // used only with options::phase_two_connect
  sql::WritePredictor predictor_;
  sql::SideConnection side_connection_{phase_two_connect_, &is_connection_lost,
                                       "set session authorization default; reset role"};
  RecordStore records_{*this, options_.retention};
};

}  // namespace vow::postgres
