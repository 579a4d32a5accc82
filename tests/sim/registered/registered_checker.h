// Checks the invariants of registered transactions against a model that follows the log:
//
// - Only Open creates a transaction: once, in the term of its xid, before its deadline.
// - A branch is added only while the transaction is open and has not expired. A commit is never applied after the deadline.
// - A transaction has one outcome, also across restores. Only an operator concludes one that was open in a backup.
// - A row has at most one holder. A commit releases it with the conclusion, and a rollback after its AT branches are undone.
// - A response and a command state only facts that are applied. A lock query is linearizable.
// - A command carries the protocol with which its branch was registered, under any leader.
// - Rollbacks run in reverse order, and a transaction finishes only after all of its branches.
//
// OutcomeChecker receives each commit as a decision, and so checks outcome queries and the branches of protocol `vow`.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/coordinator/outcome_checker.h"
#include "thrift/gen/client/client_types.h"

namespace vow::sim::coordinator {

struct BranchRef {
  txn::Xid xid{};
  std::uint64_t id = 0;

  bool operator==(const BranchRef&) const = default;
  auto operator<=>(const BranchRef&) const = default;
};
[[nodiscard]] std::string brief(const BranchRef& branch);
// Returns the protocol with which a client registers the branch, and which its commands must carry.
[[nodiscard]] wire::BranchProtocol::type wire_protocol_of(const registered::Register& branch);

class RegisteredChecker {
 public:
  RegisteredChecker(World& world, OutcomeChecker& outcomes, const machine::Bootstrap& identity,
                    const txn::DecisionOptions& options);

  // Applies a committed command to the checker's own replica, before any node applies it.
  void apply(storage::LogPosition at, const machine::Command& command);
  // Continues from a restored state. A transaction without an outcome must roll back from now on. Returns the pending
  // branches that the state lacks, latest first.
  [[nodiscard]] std::vector<registered::Register> restored(services::Replica& replica);

  // Record that a database has finished the branch, and that it has reported an XA branch as unknown.
  void record_done(const BranchRef& ref) { branch_of(ref).is_done = true; }
  void record_unknown(const BranchRef& ref) { branch_of(ref).was_unknown = true; }

  // These check successful responses (client_checks.cc).
  void check_begun(const txn::Xid& xid) const;
  void check_registered(const BranchRef& ref) const;
  void check_voted(const BranchKey& key) const;
  void check_updated(const registered::UpdateBranch& update) const;
  // `finished` is the claim that phase two is complete.
  void check_outcome(const txn::Xid& xid, bool committed, bool finished) const;
  // Checks that no other transaction has held one of the rows since `sent_at`, which is an earlier value of now().
  void check_free(const std::vector<registered::RowHash>& rows, const txn::Xid& xid,
                  std::uint64_t sent_at) const;
  // Checks a command that a participant has received.
  void check_command(const BranchRef& ref, bool commit, const std::string& data) const;
  // Checks that the command reached an application that can execute it. Requires check_command().
  void check_route(const BranchRef& ref, const std::string& application, const std::string& resource) const;
  // Checks the protocol by which the client selects its handler. Requires check_command().
  void check_protocol(const BranchRef& ref, wire::BranchProtocol::type protocol) const;

  // Returns a logical time, which advances with each registration.
  [[nodiscard]] std::uint64_t now() const { return registrations_; }
  // Returns true for a commit, false for a rollback, and nothing while the transaction is open.
  [[nodiscard]] std::optional<bool> outcome(const txn::Xid& xid) const { return models_.at(xid).committed; }
  [[nodiscard]] bool is_finished(const txn::Xid& xid) const {
    return models_.at(xid).stage == Stage::finished;
  }
  // Returns the XA and `vow` branches that a transaction commits, unless a restore has affected it.
  [[nodiscard]] std::vector<registered::Register> prepared_branches_to_commit(const txn::Xid& xid) const;
  // These require that the branch is registered.
  [[nodiscard]] bool is_done(const BranchRef& ref) const { return find_branch(ref)->is_done; }
  [[nodiscard]] bool was_unknown(const BranchRef& ref) const { return find_branch(ref)->was_unknown; }
  [[nodiscard]] bool is_forced_or_withdrawn(const BranchRef& ref) const {
    return find_branch(ref)->is_forced || find_branch(ref)->has_ended;
  }

 private:
  enum class Stage : std::uint8_t { open, in_doubt, concluded, finished };
  struct BranchModel {
    registered::Register record;
    std::uint64_t registered_at = 0;
    registered::Withdrawal withdrawal = registered::Withdrawal::none;
    bool has_late_data = false;  // the data changed after the conclusion
    bool has_ended = false;      // after the conclusion, it reported that it will never be prepared
    bool is_done = false;
    bool was_unknown = false;
    bool is_forced = false;
    bool is_lost = false;  // the restored state lacks it
  };
  struct Model {
    Stage stage = Stage::open;
    std::optional<bool> committed;
    bool was_restored = false;  // updates of its branches may be lost
    std::vector<BranchModel> branches;
  };
  struct RowHolder {
    txn::Xid xid;
    std::uint64_t since = 0;
  };

  void on_open(const registered::Open& open, Term term);
  void on_record(const registered::Register& record, Model& model);
  void on_record(const registered::UpdateBranch& record, Model& model);
  void on_record(const registered::Conclude& record, Model& model);
  void on_record(const registered::ReleaseRows& record, Model& model);
  void on_record(const registered::Force& record, Model& model);
  void on_concluded(const txn::Xid& xid, Model& model, bool committed);
  void on_finished(const txn::Xid& xid, Model& model);
  void release_rows(const txn::Xid& xid);
  // Compares the replica's entry with the model.
  void check_entry(const txn::Xid& xid) const;

  [[nodiscard]] registered::Result result() const { return mirror_->registered().effect().result; }
  [[nodiscard]] bool is_expired(const txn::Xid& xid) const { return mirror_->decisions().is_expired(xid); }
  [[nodiscard]] std::size_t held_rows(const txn::Xid& xid) const;
  [[nodiscard]] const RowHolder* find_other_holder(const registered::RowHash& row, const txn::Xid& xid) const;
  [[nodiscard]] const BranchModel* find_branch(const BranchRef& ref) const;
  // Requires that the branch is registered.
  [[nodiscard]] BranchModel& branch_of(const BranchRef& ref);

  World& world_;
  OutcomeChecker& outcomes_;
  std::unique_ptr<machine::Machine> mirror_;
  std::map<txn::Xid, Model> models_;
  std::map<registered::RowHash, RowHolder> holders_;
  std::uint64_t registrations_ = 0;
};

}  // namespace vow::sim::coordinator
