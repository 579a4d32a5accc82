// The database behind a resource. It outlives the processes that use it, and a crash loses only its unsynced
// writes.
//
//              prepare            commit
//    (none) ──────────▶ prepared ────────▶ committed ──vacuum──▶ (none)
//                          │ roll back
//                          └──────────────▶ rolled back
//
// Unprepared work belongs to a connection. A crash closes all connections and increments epoch().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "tests/sim/coordinator/branch_key.h"
#include "tests/sim/coordinator/outcome_checker.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

enum class RowState : std::uint8_t { prepared, committed, rolled_back };

struct Row {
  RowState state = RowState::prepared;
  std::uint64_t enlistment = 0;  // the enlistment that prepared the row, or 0
  NodeId owner;                  // the process that prepared the row
  Time since = 0;
};

class Database {
 public:
  struct Options {
    Time min_sync = 0;
    Time sync_spread = 0;
    Time vacuum_after = 0;  // 0 disables vacuum
  };

  Database(World& world, OutcomeChecker& checker, std::string resource, const Options& options, Random random)
      : world_(world),
        checker_(checker),
        resource_(std::move(resource)),
        options_(options),
        random_(random) {}

  // Each write is visible immediately. `durable` is called after it is synced, unless the database crashes
  // first.
  void prepare(const BranchKey& key, const Row& row, std::function<void()> durable);
  // Finish a prepared branch, idempotently. Return false if the row does not exist.
  [[nodiscard]] bool commit(const BranchKey& key, std::function<void()> durable);
  [[nodiscard]] bool roll_back(const BranchKey& key, std::function<void()> durable);

  // Records that a saga step has taken effect, or that it has no effect and never will.
  void settle_step(const BranchKey& key, bool has_effect, std::function<void()> durable);

  [[nodiscard]] const Row* find(const BranchKey& key) const;
  // Returns the latest preparation of the branch that was not rolled back, or null.
  [[nodiscard]] const BranchKey* find_branch(const txn::Xid& xid, const txn::BranchName& branch) const;
  [[nodiscard]] std::vector<BranchKey> prepared() const;
  // Returns up to `limit` rows of saga steps, newest transaction first.
  [[nodiscard]] std::vector<BranchKey> recent_steps(std::size_t limit) const;

  // Drops unsynced writes and all connections.
  void crash();
  [[nodiscard]] std::uint64_t epoch() const { return epoch_; }
  [[nodiscard]] const std::string& resource() const { return resource_; }

  // Prevents a branch from finishing until repair() or force().
  void set_stuck(const BranchKey& key) { stuck_.insert(key); }
  [[nodiscard]] bool is_stuck(const BranchKey& key) const { return stuck_.contains(key); }
  [[nodiscard]] const std::set<BranchKey>& stuck() const { return stuck_; }
  void repair() { stuck_.clear(); }
  // Finishes a branch manually, regardless of the decision.
  void force(const BranchKey& key, bool committed);

 private:
  using Rows = std::map<BranchKey, Row>;

  [[nodiscard]] Time next_sync_end();
  void write(const BranchKey& key, const Row& row, std::function<void()> durable);
  void vacuum(const BranchKey& key);

  World& world_;
  OutcomeChecker& checker_;
  const std::string resource_;
  const Options options_;
  Random random_;
  Rows visible_;
  Rows durable_;
  std::set<BranchKey> stuck_;
  // End times of the current sync and of the next one, if a write waits for it.
  Time sync_ends_ = 0;
  Time next_sync_ends_ = 0;
  std::size_t unsynced_ = 0;
  std::uint64_t epoch_ = 1;
};

}  // namespace vow::sim::coordinator
