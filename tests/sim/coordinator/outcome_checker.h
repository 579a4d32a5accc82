// Checks the invariants of transactions, with a global view of all nodes, databases and responses:
//
// - A transaction's decision is the first one committed to the log in the xid's own term. It never changes.
// - `committed` is reported only if a decision exists. `rolled_back` and `nothing_to_commit` are reported
//   only if none will ever exist. For a single preparation, the same holds for a decision that lists it.
// - Databases commit exactly the preparations that decisions list, except for forced branches.
// - A decision is finished, and later compacted, only after all its branches have committed durably.
// - A successful commit covers exactly the preparations that the initiator listed. If the initiator waited
//   for phase two, all of them are durable.
// - Only a query by a party to an unknown transaction rolls it back.
// - A cluster never reports an outcome for another cluster's transaction.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/common/types/verdict.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/txn/open_transactions.h"
#include "storage/entry.h"
#include "tests/sim/coordinator/branch_key.h"
#include "tests/sim/coordinator/saga_checker.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class OutcomeChecker {
 public:
  OutcomeChecker(World& world, machine::Found cell) : world_(world), cell_(cell), sagas_(world) {}
  [[nodiscard]] SagaChecker& sagas() { return sagas_; }

  struct Decided {
    Index at;
    std::vector<txn::Preparation> branches;
    bool finished = false;
  };

  // Called before any replica applies a command.
  void applying(storage::LogPosition at, std::string_view command);

  // Checks a node's response about the transaction or one preparation, whether or not the response is
  // delivered.
  void told(NodeId node, const txn::Xid& xid, const std::optional<txn::Preparation>& of,
            const txn::Answer& answer);
  // Records that the transaction or preparation must never commit. `source` describes the reason.
  void said_rolled_back(const std::string& who, const txn::Xid& xid,
                        const std::optional<txn::Preparation>& of);
  // Checks the response to an enlistment, which implies less about the transaction.
  void told_enlisting(NodeId node, const txn::Xid& xid, const txn::Answer& answer);
  // Records an outcome query by a party to the transaction, which may roll it back.
  void asked_involved(const txn::Xid& xid) { involved_.insert(xid); }
  void commanded(const BranchKey& key, txn::Action action);

  // Called before a database finishes a prepared branch. `ended_otherwise` is true if the branch already has
  // the opposite outcome.
  void branch_ends(const BranchKey& key, bool committed, bool ended_otherwise);
  void durably_committed(const BranchKey& key) { durable_.insert(key); }
  [[nodiscard]] bool is_durably_committed(const BranchKey& key) const { return durable_.contains(key); }

  // Checks a `committed` response against the preparations that the initiator listed.
  void acknowledged(const txn::Xid& xid, const std::vector<txn::Preparation>& named) const;
  // Checks a response which claims that phase two is complete.
  void told_all_done(NodeId node, const txn::Xid& xid) const;

  [[nodiscard]] const Decided* decision(const txn::Xid& xid) const;
  [[nodiscard]] const std::map<txn::Xid, Decided>& decisions() const { return decisions_; }
  [[nodiscard]] bool is_forced(const txn::Xid& xid, const txn::BranchName& branch) const {
    return forced_.contains({xid, branch});
  }
  // Checks at the end of the run that every decided branch was committed or forced.
  void check_end() const;

 private:
  // The source of a final report of a rollback.
  struct Said {
    std::string by;
  };

  // Returns true if this is the transaction's first valid decision.
  [[nodiscard]] bool is_first(storage::LogPosition at, const txn::Decide& decide) const;
  void step_done(const machine::Command& command, const txn::Xid& by);
  // Records a decision. Returns false if it is a duplicate or invalid.
  bool decided(storage::LogPosition at, const txn::Decide& decide);
  void finished(const txn::Finish& finish);
  void said_committed(const std::string& who, const txn::Xid& xid, const std::optional<txn::Preparation>& of);

  void said_forgotten(const std::string& who, const txn::Xid& xid, txn::Reason reason) const;

  World& world_;
  const machine::Found cell_;
  SagaChecker sagas_;
  Index applied_;  // the last entry that any replica has started to apply
  std::map<txn::Xid, Decided> decisions_;
  std::set<std::pair<txn::Xid, txn::BranchName>> forced_;
  std::map<txn::Xid, Said> rolled_back_;
  std::map<BranchKey, Said> preparations_rolled_back_;
  std::set<txn::Xid> involved_;
  std::set<BranchKey> durable_;
  std::uint64_t horizon_ms_ = 0;
  Term past_before_;  // transactions of earlier terms count as expired, regardless of their deadlines
};

}  // namespace vow::sim::coordinator
