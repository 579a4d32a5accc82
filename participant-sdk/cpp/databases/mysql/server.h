// Implementation of vow::database for MariaDB and MySQL, including the connection pool.
//
// A session returns to the pool without a reset only if the server has confirmed the end of its transaction.
// The statement that configures it for the next user fails if its settings have changed, and the session is
// then reset or replaced.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/mysql/branch_ages.h"
#include "participant-sdk/cpp/databases/mysql/branch_table.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/release.h"
#include "participant-sdk/cpp/databases/mysql/session.h"
#include "participant-sdk/cpp/databases/sql/pool.h"
#include "participant-sdk/cpp/databases/sql/side_connection.h"
#include "participant-sdk/cpp/databases/sql/write_predictor.h"

#include "vow/database.h"
#include "vow/mysql/options.h"

namespace vow::mysql {

// Thread-safe.
class Server final : public database {
 public:
  using Lease = sql::Pool<Session>::Lease;
  using Instant = std::chrono::steady_clock::time_point;

  Server(sql::connect_function connect, options opts);

  // If the request is a retry, the original may still be running or may have prepared the branch. The retry
  // must neither repeat the work nor block on rows that the original has locked.
  [[nodiscard]] std::unique_ptr<branch> begin(const begin_request& request) override;
  void commit_prepared(const preparation& id) override;
  void rollback_prepared(const preparation& id) override;
  // Lists the branches of the whole server, because XA RECOVER does not report the database.
  [[nodiscard]] std::vector<prepared_branch> list_prepared() override;
  // Holds the lock on a dedicated connection, so that it is released if the process dies.
  bool try_run_exclusive(const std::function<void()>& task) override;
  [[nodiscard]] record::store* records() override { return &records_; }
  [[nodiscard]] std::string create_fence_table() override;
  [[nodiscard]] std::vector<std::int64_t> blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                           std::chrono::milliseconds min_wait) override;
  [[nodiscard]] bool is_blocked_by(std::int64_t waiter, const std::string& xid,
                                   const std::vector<std::int64_t>& prepared_sessions) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> diagnose() override;

  // The remaining methods are internal to the adapter.

  [[nodiscard]] const options& config() const { return options_; }
  // Returns a live session, configured for a transaction that expires at `deadline`. Waits up to
  // options::pool_timeout.
  [[nodiscard]] Lease acquire(Instant deadline = Instant::max(), bool autocommit = true);
  // Returns a session without waiting or configuring it, for a single statement. Throws if none is free.
  [[nodiscard]] Lease acquire_nowait() { return sessions_.acquire(std::chrono::steady_clock::now()); }
  // Like acquire(), but also tries to take the named lock without waiting, and sets `has_lock` accordingly.
  // Starts the XA transaction `start`, if any, under the lock. Usually needs one round trip on MariaDB.
  [[nodiscard]] Lease acquire_with_lock(const std::string& lock, Instant deadline, bool& has_lock,
                                        const preparation* start = nullptr, const std::stop_token& stop = {});
  // Returns a session to the pool after Session::try_finish() has succeeded.
  void recycle(Lease conn) const;
  // Opens a connection outside the pool, so that phase two can proceed while prepared branches hold all
  // pooled connections. After use it is closed, or returned to the application's pool.
  [[nodiscard]] std::shared_ptr<Session> open_unpooled();

  [[nodiscard]] sql::WritePredictor& predictor() { return predictor_; }
  [[nodiscard]] BranchAges& released() { return released_; }
  [[nodiscard]] std::size_t leased() const { return sessions_.leased(); }
  [[nodiscard]] std::size_t idle() const { return sessions_.idle(); }

 private:
  [[nodiscard]] std::unique_ptr<sql::connection> call_connect() const;
  [[nodiscard]] std::unique_ptr<Session> open();
  // Returns the statement that configures a session. It fails with a numeric overflow unless `condition`
  // holds. `condition` must never be NULL.
  [[nodiscard]] std::string setup_sql(const Session& conn, Instant deadline, const std::string& condition,
                                      sql::isolation level, bool autocommit = true) const;
  // Configures the session. Resets or replaces it if it is dead or its settings have changed.
  void configure(Lease& conn, Instant deadline, sql::isolation level, bool autocommit = true) const;

  const sql::connect_function connect_;
  const options options_;
  BranchAges released_;  // see release.h
  BranchAges ages_;
  sql::WritePredictor predictor_;
  std::atomic<bool> is_mariadb_{false};
  sql::Pool<Session> sessions_;
  sql::SideConnection side_connection_{connect_, &is_connection_lost, "DO 0"};
  RecordStore records_{*this, options_.retention};
};

// Executes a row request; defined in rows.cc. Throws sql::failure.
[[nodiscard]] bool execute_row_request(Session& conn, const std::string& version_column,
                                       const row_request& request);

// Resets a session in any state and returns it to the pool, or closes it if the reset fails.
void release_session(Server::Lease conn);

}  // namespace vow::mysql
