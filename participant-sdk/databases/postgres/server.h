// One PostgreSQL database as this process uses it: its sessions, and what is prepared there, by name. Nothing here
// knows who prepared it.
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
  // The oldest first. Skips the names of other programs, and those of other databases, which we cannot end.
  [[nodiscard]] std::vector<found> list_prepared() override;
  // The lock is on a separate connection, and ends with it.
  bool alone(const std::function<void()>& task) override;
  [[nodiscard]] record_book* records() override { return &records_; }
  [[nodiscard]] std::string make_fence_table() override;
  [[nodiscard]] std::vector<std::int64_t> waiting(const std::vector<std::int64_t>& sessions,
                                                  std::chrono::milliseconds at_least) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> examine() override;

  // --- for what works on it

  [[nodiscard]] const options& how() const { return options_; }
  // Branches at work leave places for the steps of actions, and these for the ends of branches, whose locks either may
  // wait for.
  enum class purpose : std::uint8_t { end, step, work };
  [[nodiscard]] lease take(purpose of = purpose::end, const std::stop_token& stop = {});
  [[nodiscard]] lease take(time_point until) { return sessions_.take(until); }
  // For what nobody needs: throws unless one is free now that work could have.
  [[nodiscard]] lease take_spare() {
    return sessions_.take(std::chrono::steady_clock::now(),
                          static_cast<std::size_t>(purpose::work) * sessions_.reserve());
  }
  // Takes a new session in the place of one that was found dead. The other idle ones are closed too.
  void replace_dead(lease& one);
  [[nodiscard]] std::size_t idle() const { return sessions_.idle(); }
  void drop_idle() { sessions_.drop_idle(); }

  // If the answer is lost, tries again on other connections. If the name is not found, finds out why (nonce.h), and throws
  // unless the branch has ended as it should. `home`: where it was prepared, if that is known exactly.
  void end(bool commits, const preparation& which, const identity* home = nullptr);

  // What a transaction asks of a row (rows.cc). Throws sql::failure. If another transaction has held the row for too long,
  // its words say which, as far as the server tells this role.
  [[nodiscard]] bool ask(session& on, const row_request& about);

  // May run `read` more than once: an idle connection that turns out to be dead is replaced.
  void reading(const std::string& doing, const std::function<void(session& on)>& read);
  [[nodiscard]] sql::answer read(const std::string& doing, const std::string& query);

  static constexpr std::chrono::milliseconds retry_pause{20};

 private:
  [[nodiscard]] std::unique_ptr<session> open() const;
  // False: it has to be tried again, because of `problem`.
  [[nodiscard]] static bool try_to_end(lease& on, bool commits, const preparation& which,
                                       const identity* home, std::string& problem);

  const sql::connect_function connect_;
  const options options_;
  sql::pool<session> sessions_;
  sql::side_connection beside_{connect_, &is_lost, "set session authorization default; reset role"};
  record_book records_{*this, options_.retention};
};

}  // namespace vow::postgres
