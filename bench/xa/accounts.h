// A database of accounts on which Vow and the floor run the same work.
//
// The floor is hand-written two-phase commit without a coordinator: the same statement through the same driver on the
// same server, one connection per thread, and four round trips per branch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "bench/options.h"

#include "vow/client.h"
#include "vow/tx.h"

namespace vow::bench {

// Large enough to give each thread its own rows.
inline constexpr std::size_t max_accounts = 64'000;

// Resources that a database has consumed since it started.
struct DatabaseUsage {
  double cpu_s = 0;  // server CPU time; 0 for an embedded database
  std::uint64_t syncs = 0;
  std::uint64_t statements = 0;  // 0 if traffic.h counts them, and for an embedded database
};

// The statements of one branch.
struct Work {
  static constexpr std::size_t max_statements = 10;

  std::size_t account = 0;
  int amount = 0;
  std::size_t statements = 1;  // 1, 4, 7 or 10

  // Calls `update(account, amount)` for consecutive accounts. The amounts after the first add up to 0.
  void for_each_update(const auto& update) const {
    update(account, amount);
    for (std::size_t i = 1; i < statements; ++i) update(account + i, i % 3 == 0 ? -2 : 1);
  }
};

// One branch of a floor transaction, with its own connection. Not thread-safe.
class BareBranch {
 public:
  virtual ~BareBranch() = default;
  // Runs the work in an ordinary transaction, and commits it.
  virtual void commit_alone(const Work& work) = 0;
  virtual void work(const Work& work) = 0;
  // Send a request without waiting, so that both databases can execute theirs in parallel.
  virtual void send_prepare() = 0;
  virtual void send_commit() = 0;
  // Waits for the response to the pending request, if any. Throws if the request failed.
  virtual void wait() = 0;
};

class Accounts {
 public:
  virtual ~Accounts() = default;

  // Returns true if the database has no server. It then cannot prepare, and sum() and prepared() require leave().
  [[nodiscard]] virtual bool is_embedded() const { return false; }
  [[nodiscard]] virtual std::unique_ptr<BareBranch> connect() = 0;
  // Registers the database as a resource. Until leave(), work() may be called from as many threads as were
  // passed to the constructor.
  virtual void serve(client& sdk_client, const std::string& name) = 0;
  virtual void leave() = 0;
  virtual void work(tx& txn, const Work& work) = 0;
  // Returns an empty string for a database that Atomikos is not compared on.
  [[nodiscard]] virtual std::string jdbc_url() const { return {}; }

  [[nodiscard]] virtual DatabaseUsage usage() = 0;
  // Returns the sum of all balances, which is initially 0.
  [[nodiscard]] virtual std::int64_t sum() = 0;
  // Returns the number of currently prepared transactions.
  [[nodiscard]] virtual std::size_t prepared() = 0;
};

// Exits with an error unless exactly `transfers` units have moved between the databases and no branch is prepared.
inline void verify_transfers(Accounts& from, Accounts& to, std::int64_t transfers) {
  if (const std::size_t prepared = from.prepared() + to.prepared(); prepared != 0)
    fatal(fmt::format("{} branches are left prepared", prepared));
  const std::int64_t debited = -from.sum();
  const std::int64_t credited = to.sum();
  if (transfers == 0 || debited != transfers || credited != transfers)
    fatal(fmt::format("{} transfers committed, but {} were debited and {} credited", transfers, debited,
                      credited));
}

}  // namespace vow::bench
