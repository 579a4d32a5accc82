// Implementation of vow::database for MariaDB and MySQL, including the connection pool.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "participant-sdk/databases/mysql/branch_ages.h"
#include "participant-sdk/databases/mysql/branch_table.h"
#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/mysql/release.h"
#include "participant-sdk/databases/mysql/session.h"
#include "participant-sdk/databases/sql/pool.h"
#include "participant-sdk/databases/sql/side_connection.h"

#include "vow/database.h"
#include "vow/mysql/options.h"

namespace vow::mysql {

// Thread-safe.
class server final : public database {
 public:
  using lease = sql::pool<session>::lease;
  using instant = std::chrono::steady_clock::time_point;

  server(sql::connect_function connect, options with);

  // If the request is a retry, the original may still be running or may have prepared the branch. The retry
  // must neither repeat the work nor block on rows that the original has locked.
  [[nodiscard]] std::unique_ptr<branch> begin(const beginning& how) override;
  void commit_prepared(const preparation& which) override;
  void rollback_prepared(const preparation& which) override;
  // Lists the branches of the whole server, because XA RECOVER does not report the database.
  [[nodiscard]] std::vector<found> list_prepared() override;
  // Holds the lock on a dedicated connection, so that it is released if the process dies.
  bool alone(const std::function<void()>& task) override;
  [[nodiscard]] record::book* records() override { return &records_; }
  [[nodiscard]] std::string make_fence_table() override;
  [[nodiscard]] std::vector<std::int64_t> waiting(const std::vector<std::int64_t>& sessions,
                                                  std::chrono::milliseconds at_least) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> examine() override;

  // The remaining methods are internal to the adapter.

  [[nodiscard]] const options& how() const { return options_; }
  // Returns a live session, configured for a transaction that expires at `deadline`. Waits up to
  // options::connection_timeout.
  [[nodiscard]] lease take(instant deadline = instant::max());
  // Returns a session without waiting or configuring it, for a single statement. Throws if none is free.
  [[nodiscard]] lease take_free() { return sessions_.take(std::chrono::steady_clock::now()); }
  // Like acquire(), but also tries to take the named lock without waiting, and sets `has_lock` accordingly.
  // Runs `next_statement` if the lock was taken. Usually needs one round trip.
  [[nodiscard]] lease take_with_lock(const std::string& lock, instant deadline, bool& has_lock,
                                     const std::string& then = "DO 0", const std::stop_token& stop = {});
  // Opens a connection outside the pool, so that phase two can proceed while prepared branches hold all
  // pooled connections. After use it is closed, or returned to the application's pool.
  [[nodiscard]] std::shared_ptr<session> fresh();

  [[nodiscard]] sightings& released() { return released_; }
  // Returns true if `identity` matches the first server that this object connected to.
  [[nodiscard]] bool is_same_server(const std::string& identity) const;
  [[nodiscard]] std::size_t lent() const { return sessions_.leased(); }
  [[nodiscard]] std::size_t idle() const { return sessions_.idle(); }

 private:
  [[nodiscard]] std::unique_ptr<sql::connection> connected() const;
  [[nodiscard]] std::unique_ptr<session> open();
  // Returns the statement that configures a session. It fails with a numeric overflow unless `condition`
  // holds. `condition` must never be NULL.
  [[nodiscard]] std::string setup(const session& on, instant deadline, const std::string& condition = "1",
                                  sql::isolation level = sql::isolation::read_committed) const;

  const sql::connect_function connect_;
  const options options_;
  sightings released_;  // see release.h
  sightings seen_;
  mutable std::mutex mutex_;
  std::string first_server_;  // guarded by mutex_
  std::atomic<bool> is_mariadb_{false};
  sql::pool<session> sessions_;
  sql::side_connection beside_{connect_, &is_lost, "DO 0"};
  record_book records_{*this, options_.retention};
};

// Executes a row request; defined in rows.cc. Throws sql::failure.
[[nodiscard]] bool answer_row(session& on, const std::string& version_column, const row_request& about);

// Resets the session and returns it to the pool, or closes it if the reset fails.
void give_back(server::lease on);

}  // namespace vow::mysql
