// Sends the commands of concluded transactions through Delivery, and proposes Finish when all branches have
// confirmed.
//
// Commits are sent in parallel. A rollback runs in reverse registration order among the AT branches of each
// resource, and among the TCC and saga annotation branches. The progress is not replicated, so a new leader repeats the whole
// sequence.
//
// The commands that are ready wait in a queue, from which each loop iteration passes a bounded number to
// Delivery. The transactions take turns, so that large ones do not delay a small one.
//
// The first attempt goes to the session that registered the branch, if it may serve the resource. The command
// belongs to the first of these routes (types/routes.h), and is redirected while that has no session:
//
//    app:APPLICATION/RESOURCE   the application's sessions that serve the resource
//    app:*/RESOURCE             any session that serves the resource; for AT only
//    app:APPLICATION/*          any session of the application that has set `is_last_resort`
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/registered/options.h"

namespace vow::services {

// Returns the branch that a command or report refers to, or null.
[[nodiscard]] const registered::Branch* find_branch(const registered::Transaction& entry, const WorkKey& key);

// A branch that needs an operator's attention.
struct BranchProblem {
  enum class Kind : std::uint8_t {
    blocked,              // its participant has reported a permanent failure, such as a dirty row
    failed_after_commit,  // it reported a failure of phase one after the decision to commit
    xa_unknown,           // its database does not know it
    unconfirmed,          // it stayed unknown until the retries ended
  };
  Kind kind = Kind::blocked;
  txn::Xid xid{};
  std::uint64_t branch_id = 0;
  std::string resource{};  // empty if the transaction had already finished
  std::string error{};
  bool is_commit = false;   // the outcome of the transaction
  bool is_retried = false;  // its command is pending, and a session can take it
};

class PhaseTwo {
 public:
  // Called when a transaction's callers should stop waiting: a commit is complete, or a branch needs an
  // operator.
  using SettledCallback = std::function<void(const txn::Xid&)>;
  PhaseTwo(const RegisteredOptions& options, std::size_t max_routes, LeaderContext& leader,
           SettledCallback on_settled)
      : options_(options), max_routes_(max_routes), leader_(leader), on_settled_(std::move(on_settled)) {}

  // Starts phase two of a concluded transaction, unless it is running.
  void start(const registered::Transaction& entry);
  // Passes a batch of the ready commands to Delivery.
  void send_ready();
  [[nodiscard]] bool has_ready() const { return !ready_.empty(); }
  // Classifies a failure. Must precede Delivery::report().
  void on_report(txn::SessionNumber session, const Report& report);
  void on_confirmed(const Delivery::Confirmed& confirmed);
  void on_forced(const registered::Force& force);
  // Notes that an XA branch has ended by itself, but reported it after the conclusion.
  void on_late_withdrawal(const registered::Transaction& entry, std::uint64_t branch_id);
  void on_finished(const txn::Xid& xid);
  // Keeps a problem that no retry will repair, for an hour.
  void add_incident(BranchProblem problem);
  // Adds the resource and data to the commands of a poll response. Requeues the commands that do not fit.
  void attach_tasks(std::vector<Command>& commands);
  // Proposes Finish for the complete transactions, if one of them is due.
  void propose_finish();
  void tick();

  // Returns the number of branches that have not confirmed. A rollback has at least one until Finish is
  // applied.
  [[nodiscard]] std::uint32_t unfinished(const registered::Transaction& entry) const;
  // Returns true if a committed transaction has a branch whose changes its database does not show yet, or if
  // its phase two has not started.
  [[nodiscard]] bool has_invisible_work(const txn::Xid& xid) const {
    const auto it = running_.find(xid);
    return it == running_.end() || it->second.invisible > 0;
  }
  // The same for the branch with this index, which must be one that commits in phase two.
  enum class Visibility : std::uint8_t {
    invisible,
    unconfirmed,  // an XA branch that its database does not know, usually because it has committed
    visible,
  };
  [[nodiscard]] Visibility visibility(const txn::Xid& xid, std::size_t index) const;
  // Requires start().
  [[nodiscard]] bool is_done(const registered::Transaction& entry, const registered::Branch& branch) const {
    const auto index = static_cast<std::size_t>(&branch - entry.branches.data());
    return running_.at(entry.xid).branches[index].state == BranchProgress::State::done;
  }
  [[nodiscard]] bool needs_operator(const txn::Xid& xid) const;
  // Adds the progress and the blocking branch to the description of a concluded transaction.
  void describe(const registered::Transaction& entry, TransactionInfo& info) const;
  // Returns the recent incidents, and the failing branches of the oldest transactions.
  [[nodiscard]] std::vector<BranchProblem> problems() const;

 private:
  static constexpr std::uint32_t no_branch = ~std::uint32_t{0};
  struct BranchProgress {
    enum class State : std::uint8_t { held, sent, done };
    State state = State::held;
    bool has_ended = false;     // see on_late_withdrawal()
    bool is_abandoned = false;  // the record that finishes it as unconfirmed is proposed
    bool is_invisible = false;  // see has_invisible_work()
    wire::BranchFailure::type failure = wire::BranchFailure::retryable;  // of the last failed report
    std::uint32_t next = no_branch;                                      // is sent after this one
    std::optional<std::uint64_t> unknown_since_ms{};
  };
  struct Progress {
    std::vector<BranchProgress> branches{};  // parallel to those of the entry
    std::uint32_t remaining = 0;
    std::uint32_t remaining_at = 0;
    std::uint32_t invisible = 0;
    Charge charge{};
  };
  // A transaction in phase two, with one of its branches.
  struct Target {
    const registered::Transaction& entry;
    Progress& progress;
    std::uint32_t index = 0;
  };
  struct ReadyBranches {
    txn::Xid xid{};
    std::vector<std::uint32_t> indexes{};
    std::size_t sent = 0;  // number of indexes that are already passed to send()
  };
  struct Timer {
    std::uint64_t at_ms = 0;
    txn::Xid xid{};
  };
  struct Incident {
    BranchProblem problem;
    std::uint64_t at_ms = 0;
  };

  [[nodiscard]] std::optional<Target> find(const txn::Xid& xid, const WorkKey& key);
  [[nodiscard]] static std::size_t progress_bytes(const Progress& progress);
  // Returns the session for the first attempt, or 0 for any session of the route.
  [[nodiscard]] txn::SessionNumber preferred_session(const registered::Branch& branch) const;
  // Sends the first branch from `index` on, in rollback order, that is not done. Returns the cost.
  std::size_t send(const registered::Transaction& entry, Progress& progress, std::uint32_t index);
  static void mark_visible(const Target& target);
  void complete(const Target& target);
  void on_complete(const registered::Transaction& entry);
  void on_unknown_branch(const Target& target, const std::string& error);
  void reroute_due();
  void reroute(const registered::Branch& branch);

  const RegisteredOptions options_;
  const std::size_t max_routes_;
  LeaderContext& leader_;
  const SettledCallback on_settled_;
  std::map<txn::Xid, Progress> running_;  // until Finish is applied
  std::set<txn::Xid> failing_;            // with a branch that has failed other than transiently
  std::deque<Timer> reroute_timers_;      // both in order of time
  std::deque<Timer> release_timers_;
  std::size_t rerouted_ = 0;  // number of branches of the first reroute timer that are already handled
  std::deque<ReadyBranches> ready_;
  std::deque<Incident> incidents_;
  std::vector<txn::Xid> complete_;  // await the proposal of Finish
  std::uint64_t finish_due_ms_ = 0;
};

}  // namespace vow::services
