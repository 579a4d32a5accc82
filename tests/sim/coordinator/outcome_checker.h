// Checks the invariants of transactions, with a global view of all nodes, databases and responses:
//
// - A transaction's decision is the first one committed to the log in the xid's own term. It never changes.
// - `committed` is reported only if a decision exists. `rolled_back` and `nothing_to_commit` are reported
//   only if none will ever exist. For a single preparation, the same holds for a decision that lists it.
// - Databases commit exactly the preparations that decisions list, except for forced branches.
// - A decision is finished, and later compacted, only after all its branches have committed durably.
// - A successful commit covers exactly the preparations that the initiator listed. If the initiator waited
//   for phase two, all of them are durable.
// - A decision includes each branch whose service has responded before its prepare.
// - Only a query by a party to an unknown transaction rolls it back.
// - A cluster never reports an outcome for another cluster's transaction, or for an epoch that never existed.
// - All of this also holds across restores. Only a restore loses history, and only that of the backup's last term and of
//   later ones.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/types/verdict.h"
#include "coordinator/state/machine/machine.h"
#include "coordinator/state/txn/open_transactions.h"
#include "storage/entry.h"
#include "tests/sim/coordinator/branch_key.h"
#include "tests/sim/coordinator/saga_checker.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class OutcomeChecker {
 public:
  OutcomeChecker(World& world, machine::Bootstrap identity)
      : world_(world), identity_(identity), sagas_(world, identity) {}
  [[nodiscard]] SagaChecker& sagas() { return sagas_; }

  struct DecisionRecord {
    Index at;
    std::vector<txn::Preparation> branches;
    bool finished = false;
  };

  // An epoch with its term.
  using Epoch = std::pair<Term, std::uint32_t>;
  // The facts about a backup that outlast the history in which it was taken.
  struct Checkpoint {
    std::set<Epoch> complete;
    std::uint64_t horizon_ms = 0;
    Term expired_before;
  };
  [[nodiscard]] Checkpoint checkpoint(storage::LogPosition at) const;
  // Continues from a restored state. Lost decisions still bind the cluster.
  void restored(const Checkpoint& checkpoint, const machine::Machine& state);

  // Called before any replica applies a command. Returns the command if no replica has applied it before.
  std::optional<machine::Command> applying(storage::LogPosition at, std::string_view command);

  // Records a valid decision, unless it is a duplicate. The commit of a registered transaction counts as one.
  void record_decision(Index at, const txn::Decide& decide);
  void record_forced(const txn::Xid& xid, const txn::BranchName& branch) { forced_.emplace(xid, branch); }
  // Records that a registered transaction was open in a restored backup, which may lack its outcome and some branches.
  void record_in_doubt(const txn::Xid& xid);

  // Checks a node's response about the transaction or one preparation, whether or not the response is
  // delivered.
  void check_response(NodeId node, const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                      const txn::Response& response);
  // Records that the transaction or preparation must never commit. `source` describes the reason.
  void record_rollback(const std::string& source, const txn::Xid& xid,
                       const std::optional<txn::Preparation>& preparation);
  // Checks the response to an enlistment, which implies less about the transaction.
  void check_enlist_response(NodeId node, const txn::Xid& xid, const txn::Response& response);
  // Records that a service has responded with a success, although the branch has not voted.
  void record_response(const txn::Xid& xid, const txn::Preparation& preparation);
  // Records an outcome query by a party to the transaction, which may roll it back.
  void record_involved_query(const txn::Xid& xid) { involved_.insert(xid); }
  void check_command(const BranchKey& key, txn::Action action);

  // Called before a database finishes a prepared branch. `ended_otherwise` is true if the branch already has
  // the opposite outcome.
  void check_branch_outcome(const BranchKey& key, bool committed, bool ended_otherwise);
  void durably_committed(const BranchKey& key) { durable_.insert(key); }
  [[nodiscard]] bool is_durably_committed(const BranchKey& key) const { return durable_.contains(key); }

  // Checks a `committed` response against the preparations that the initiator listed.
  void check_acknowledged(const txn::Xid& xid, const std::vector<txn::Preparation>& listed) const;
  // Checks a response which claims that phase two is complete.
  void check_finished(NodeId node, const txn::Xid& xid) const;

  [[nodiscard]] const DecisionRecord* decision(const txn::Xid& xid) const;
  [[nodiscard]] const std::map<txn::Xid, DecisionRecord>& decisions() const { return decisions_; }
  [[nodiscard]] bool is_forced(const txn::Xid& xid, const txn::BranchName& branch) const {
    return forced_.contains({xid, branch});
  }
  // Checks at the end of the run that every decided branch was committed or forced.
  void check_end() const;

 private:
  // The source of a final report of a rollback.
  struct RollbackReport {
    std::string source;
  };

  void check_step_transaction(const machine::Command& command, const txn::Xid& xid);
  void check_responses(const txn::Xid& xid) const;
  void record_finish(const txn::Finish& finish);
  void check_committed(const std::string& source, const txn::Xid& xid,
                       const std::optional<txn::Preparation>& preparation);

  void check_forgotten(const std::string& source, const txn::Xid& xid, txn::Reason reason) const;

  World& world_;
  const machine::Bootstrap identity_;
  SagaChecker sagas_;
  Index applied_;  // the last entry that any replica has started to apply
  std::uint64_t applied_in_event_ = 0;
  std::map<txn::Xid, DecisionRecord> decisions_;
  std::set<std::pair<txn::Xid, txn::BranchName>> forced_;
  std::map<txn::Xid, RollbackReport> rolled_back_;
  std::map<BranchKey, RollbackReport> preparations_rolled_back_;
  std::multimap<txn::Xid, txn::Preparation> responded_;
  std::set<txn::Xid> involved_;
  std::set<txn::Xid> in_doubt_;
  std::set<BranchKey> durable_;
  std::set<Epoch> epochs_;    // all that were ever applied
  std::set<Epoch> complete_;  // those whose history the cluster still has
  std::uint64_t max_horizon_ms_ = 0;
  std::uint64_t horizon_ms_ = 0;
  Term expired_before_;  // transactions of earlier terms count as expired, regardless of their deadlines
};

}  // namespace vow::sim::coordinator
