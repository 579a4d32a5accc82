// One PostgreSQL database as this process uses it: its sessions, and what is prepared there, by name. Nothing here
// knows who prepared it.
//
// If a name is not found (SQLSTATE 42704), this alone proves nothing: the branch may have ended, may be lost in a
// failover, or may never have existed. A caller that knows more decides: xa_branch asks for the status of its own
// transaction.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/postgres/failures.h"
#include "participant-sdk/postgres/records.h"
#include "participant-sdk/postgres/session.h"
#include "participant-sdk/sql/pool.h"
#include "participant-sdk/sql/side_connection.h"

#include "vow/database.h"

namespace vow::postgres {

// Thread-safe.
class server final : public database {
 public:
  using lease = sql::pool<session>::lease;
  using time_point = std::chrono::steady_clock::time_point;

  server(sql::connect_function connect, options how);

  [[nodiscard]] std::unique_ptr<branch> begin(const beginning& how) override;
  // For a transaction that the coordinator has decided to commit. If the name is not found, the branch counts as
  // finished only on the server that this process has known from the beginning.
  void commit_prepared(const preparation& which) override;
  void rollback_prepared(const preparation& which) override;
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

  struct ending {
    bool was_found = false;
    identity at;
  };
  // `verb`: "commit prepared" or "rollback prepared". If the answer is lost, tries again on other connections.
  [[nodiscard]] ending end(const std::string& verb, const preparation& which);

  // What became of a transaction: what the server says of its number, of the server process that served it, and of
  // the name under which it was to be prepared.
  enum class standing : std::uint8_t { in_progress, committed, aborted, forgotten };
  struct sighting {
    bool is_prepared = false;
    server::standing standing = server::standing::forgotten;
    // No process works on it any more. After a crash its number may be unknown, or belong to another one.
    bool is_abandoned = false;
    identity at;
  };
  [[nodiscard]] sighting look(const preparation& which, std::int64_t number, const server_process& by);

  // May run `read` more than once: an idle connection that turns out to be dead is replaced.
  template <class Read>
  auto reading(const std::string& doing, Read read) -> decltype(read(std::declval<session&>())) {
    lease on = take();
    for (;;) {
      try {
        auto result = read(*on);
        on.give_back();
        return result;
      } catch (const std::exception& why) {
        const sql::problem said = on->problem_of(why);
        if (!on.is_reused() || !is_lost(said)) throw failures::not_readable(doing, said.words);
      }
      replace_dead(on);
    }
  }

  static constexpr std::chrono::milliseconds retry_pause{20};

 private:
  [[nodiscard]] std::unique_ptr<session> open() const;
  // None: it has to be tried again, because of `problem`.
  [[nodiscard]] static std::optional<ending> try_to_end(lease& on, const std::string& verb,
                                                        const preparation& which, std::string& problem);
  [[nodiscard]] std::optional<identity> home() const;

  const sql::connect_function connect_;
  const options options_;
  mutable std::mutex mutex_;
  std::optional<identity>
      home_;  // guarded by it: where the first session led. After a failover, others lead elsewhere
  sql::pool<session> sessions_;
  sql::side_connection beside_{connect_, &is_lost, "set session authorization default; reset role"};
  record_book records_{*this};
};

}  // namespace vow::postgres
