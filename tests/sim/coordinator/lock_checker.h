// Checks the invariants of named locks, with a global view of the log and all processes:
//
// - A lock has one exclusive holder or several shared ones. Grants are in FIFO order, and no request waits
//   needlessly.
// - Fencing tokens increase monotonically, and a request takes effect once.
// - A process that believes it holds a lock does hold it, unless a leader's monotonic clock has jumped.
// - After a restore, no lock is granted while a process believes that it holds one from before.
// - A leader that was deposed before a renewal was sent does not renew the lease.
// - A database that checks fencing tokens loses no update, regardless of clocks.
// - A transaction keeps its lock until all its branches have committed or it can no longer commit.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "coordinator/state/machine/machine.h"
#include "tests/sim/coordinator/outcome_checker.h"

namespace vow::sim::coordinator {

class LockChecker {
 public:
  LockChecker(World& world, OutcomeChecker& outcomes) : world_(world), outcomes_(outcomes) {}

  // Called before any replica applies a command.
  void applying(storage::LogPosition at, std::string_view command);
  // Continues from a restored state, which has no locks.
  void restored(const machine::Machine& state);
  // Returns the highest lease id or token so far.
  [[nodiscard]] std::uint64_t counter() const { return std::max(lost_counter_, replica_.counter()); }
  // Registers a process. `believed` returns the requests that the process currently considers granted.
  void add_process(std::function<std::vector<locks::Request>()> believed) {
    processes_.push_back(std::move(believed));
  }
  void check_holders() const;
  // Returns the highest term of an applied command.
  [[nodiscard]] Term term() const { return term_; }
  static void check_renewal(Term term_when_sent, Term response_term);

  // Access a database with one counter per lock. Both check the fencing token first.
  [[nodiscard]] std::uint64_t read(const std::string& name, std::uint64_t token);
  void write(const std::string& name, std::uint64_t token, std::uint64_t value);

 private:
  struct Lock {
    std::vector<locks::Entry> queue;  // in log order, with the last observed state of each request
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
  locks::LockTable replica_;
  Time lost_leases_expire_at_ = 0;
  std::uint64_t lost_counter_ = 0;  // leases up to this id predate the latest restore
  std::map<std::string, Lock> locks_;
  std::set<locks::Request> seen_;
  std::vector<std::function<std::vector<locks::Request>()>> processes_;
};

}  // namespace vow::sim::coordinator
