// One database of MariaDB or MySQL as this process uses it: its sessions, and what is prepared on its server.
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

  // If the request is a repetition, the first one may still work on the branch, or have prepared it. The repetition
  // must neither do the work again, nor wait for rows that the first request has locked.
  [[nodiscard]] std::unique_ptr<branch> begin(const beginning& how) override;
  void commit_prepared(const preparation& which) override;
  void rollback_prepared(const preparation& which) override;
  // Those of the whole server, since it does not tell in which of its databases the work is.
  [[nodiscard]] std::vector<found> list_prepared() override;
  // The lock is on a separate connection, so that it ends with the process.
  bool alone(const std::function<void()>& task) override;
  [[nodiscard]] record::book* records() override { return &records_; }
  [[nodiscard]] std::string make_fence_table() override;
  [[nodiscard]] std::vector<std::int64_t> waiting(const std::vector<std::int64_t>& sessions,
                                                  std::chrono::milliseconds at_least) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> examine() override;

  // --- for what works on it

  [[nodiscard]] const options& how() const { return options_; }
  // A session that answers, set up for a transaction that ends at `deadline`. Waits for a free one for up to
  // options.connection_wait.
  [[nodiscard]] lease take(instant deadline = instant::max());
  // One that is free now, as it was left: for a single statement. Throws if none is.
  [[nodiscard]] lease take_free() { return sessions_.take(std::chrono::steady_clock::now()); }
  // As take(), and tries to take the lock of that name, without waiting for it. `has_lock` says whether the
  // session has got it. This mostly takes one round trip.
  // `then`: a statement that follows if it has got it.
  [[nodiscard]] lease take_with_lock(const std::string& lock, instant deadline, bool& has_lock,
                                     const std::string& then = "DO 0", const std::stop_token& stop = {});
  // An extra connection that does not count towards connections_max, so that branches can be ended while
  // prepared branches hold all the others. In the end it is closed, or goes back to the program's pool.
  [[nodiscard]] std::shared_ptr<session> fresh();

  [[nodiscard]] sightings& released() { return released_; }
  // Whether `identity` is of the server that was seen first.
  [[nodiscard]] bool is_same_server(const std::string& identity) const;
  [[nodiscard]] std::size_t lent() const { return sessions_.leased(); }
  [[nodiscard]] std::size_t idle() const { return sessions_.idle(); }

 private:
  [[nodiscard]] std::unique_ptr<sql::connection> connected() const;
  [[nodiscard]] std::unique_ptr<session> open();
  // The statement that sets up a session. It fails unless the condition holds, because a number is then out
  // of range. The condition must never be NULL.
  [[nodiscard]] std::string setup(const session& on, instant deadline, const std::string& condition = "1",
                                  sql::isolation level = sql::isolation::read_committed) const;

  const sql::connect_function connect_;
  const options options_;
  sightings released_;  // release.h
  sightings seen_;
  mutable std::mutex mutex_;
  std::string first_server_;  // guarded by it
  std::atomic<bool> is_mariadb_{false};
  sql::pool<session> sessions_;
  sql::side_connection beside_{connect_, &is_lost, "DO 0"};
  record_book records_{*this, options_.retention};
};

// What a transaction asks of a row (rows.cc). Throws sql::failure.
[[nodiscard]] bool answer_row(session& on, const std::string& version_column, const row_request& about);

// As new. It is closed if that fails.
void give_back(server::lease on);

}  // namespace vow::mysql
