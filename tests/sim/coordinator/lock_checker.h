// What must hold of named locks, checked by somebody who sees the log and all processes at once:
//
// - A lock has one holder, or several who share it. They are those who asked first, and nobody waits without need.
// - Tokens only rise, and a request takes effect once.
// - A process that believes to hold a lock does, unless a leader's monotonic clock has jumped.
// - No lease is renewed by a leader that was replaced before the renewal was sent.
// - Whatever clocks do, a database that compares tokens loses no update.
// - A transaction keeps its lock until it is committed everywhere, or can never commit.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "coordinator/state/lock/lock_table.h"
#include "tests/sim/coordinator/outcome_checker.h"

namespace vow::sim::coordinator {

class LockChecker {
 public:
  LockChecker(World& world, OutcomeChecker& outcomes) : world_(world), outcomes_(outcomes) {}

  // A replica is about to apply this, as others did or will.
  void applying(storage::LogPosition at, std::string_view command);
  // `believed` returns what one process believes to hold at this moment.
  void add_process(std::function<std::vector<locks::Request>()> believed) {
    processes_.push_back(std::move(believed));
  }
  void check_beliefs() const;
  // The latest term in which a leader has begun its work.
  [[nodiscard]] Term term() const { return term_; }
  static void check_renewal(Term when_sent, Term answered_in);

  // A database with one counter for each lock. Both fence first.
  [[nodiscard]] std::uint64_t read(const std::string& name, std::uint64_t token);
  void write(const std::string& name, std::uint64_t token, std::uint64_t value);

 private:
  struct Lock {
    std::vector<locks::Entry> queue;  // in the order of the log, as each was seen last
    std::uint64_t last_token = 0;
    std::uint64_t fence = 0;
    std::uint64_t counter = 0;
  };
  void check(const std::string& name, Lock& lock);
  void check_released(const txn::Xid& xid);

  World& world_;
  OutcomeChecker& outcomes_;
  Index applied_;
  Term term_;
  std::uint64_t applied_in_event_ = 0;
  locks::Locks replica_;
  std::map<std::string, Lock> locks_;
  std::set<locks::Request> seen_;
  std::vector<std::function<std::vector<locks::Request>()>> processes_;
};

}  // namespace vow::sim::coordinator
