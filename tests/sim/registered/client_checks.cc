// The invariants of the responses and commands that clients receive.
#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/registered/registered_checker.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

constexpr const char* responds_after_apply = "a response follows the application of its record";

bool is_action(const registered::Register& branch) {
  return branch.protocol == registered::Protocol::tcc ||
         branch.protocol == registered::Protocol::saga_annotation;
}

// Returns true if the rollback of the earlier branch must wait for that of the later one.
bool are_ordered(const registered::Register& earlier, const registered::Register& later) {
  if (is_action(earlier)) return is_action(later);
  return earlier.protocol == registered::Protocol::at && later.protocol == registered::Protocol::at &&
         earlier.resource == later.resource;
}

}  // namespace

wire::BranchProtocol::type wire_protocol_of(const registered::Register& branch) {
  if (branch.protocol == registered::Protocol::at) return wire::BranchProtocol::at;
  if (branch.protocol == registered::Protocol::tcc) return wire::BranchProtocol::tcc;
  if (branch.protocol == registered::Protocol::saga_annotation) return wire::BranchProtocol::saga_annotation;
  return wire::BranchProtocol::xa;
}

void RegisteredChecker::check_begun(const txn::Xid& xid) const {
  if (!models_.contains(xid)) throw Violation(responds_after_apply, brief(xid) + " is not open");
}

void RegisteredChecker::check_registered(const BranchRef& ref) const {
  if (find_branch(ref) == nullptr) throw Violation(responds_after_apply, brief(ref) + " is not registered");
}

void RegisteredChecker::check_voted(const BranchKey& key) const {
  const auto matches = [&](const BranchModel& branch) {
    return branch.record.preparation == key.preparation;
  };
  if (std::ranges::none_of(models_.at(key.xid).branches, matches))
    throw Violation(responds_after_apply, brief(key) + " is not registered");
}

void RegisteredChecker::check_updated(const registered::UpdateBranch& update) const {
  const BranchRef ref{update.xid, update.branch_id};
  check_registered(ref);
  if (models_.at(ref.xid).stage != Stage::open) return;
  const BranchModel& branch = *find_branch(ref);
  if (update.data.value_or(branch.record.data) != branch.record.data ||
      update.withdrawal != branch.withdrawal)
    throw Violation(responds_after_apply, brief(ref) + " is not updated");
}

void RegisteredChecker::check_outcome(const txn::Xid& xid, bool committed, bool finished) const {
  const Model& model = models_.at(xid);
  const std::string claim =
      fmt::format("{} was reported as {}", brief(xid), committed ? "committed" : "rolled back");
  if (model.stage == Stage::open || model.stage == Stage::in_doubt)
    throw Violation(responds_after_apply, claim + ", but has no conclusion");
  if (model.committed != committed) throw Violation("a registered transaction has one outcome", claim);
  if (finished && held_rows(xid) > 0)
    throw Violation("a rollback is reported as finished only after its rows are released", claim);
}

void RegisteredChecker::check_free(const std::vector<registered::RowHash>& rows, const txn::Xid& xid,
                                   std::uint64_t sent_at) const {
  if (mirror_->restore_info().is_recovering)
    throw Violation("no row is reported as free in recovery mode", "a lock query succeeded");
  for (const registered::RowHash& row : rows) {
    const RowHolder* const holder = find_other_holder(row, xid);
    if (holder != nullptr && holder->since <= sent_at)
      throw Violation("a lock query is linearizable",
                      "a row of " + brief(holder->xid) + " was reported as free");
  }
}

// A command may arrive at any time after it was sent, so each check relies only on facts that never change.
void RegisteredChecker::check_command(const BranchRef& ref, bool commit, const std::string& data) const {
  constexpr const char* matches_conclusion = "commands match the conclusion";
  const BranchModel* const branch = find_branch(ref);
  const std::string command = fmt::format("{} is sent {}", brief(ref), commit ? "commit" : "rollback");
  if (branch == nullptr || !outcome(ref.xid))
    throw Violation(matches_conclusion, command + ", but no conclusion covers it");
  const Model& model = models_.at(ref.xid);
  const bool is_withdrawn = branch->withdrawal != registered::Withdrawal::none;
  const bool should_commit = *model.committed && !is_withdrawn;
  const bool is_withdrawal_lost = model.was_restored && is_withdrawn && *model.committed;
  if (commit != should_commit && !is_withdrawal_lost) throw Violation(matches_conclusion, command);
  if (data != branch->record.data && !branch->has_late_data && !model.was_restored)
    throw Violation("a command carries the latest data of its branch", command + " with " + data);

  if (commit) return;
  for (const BranchModel& later : model.branches) {
    if (!are_ordered(branch->record, later.record) || later.registered_at <= branch->registered_at) continue;
    if (!later.is_done)
      throw Violation("rollbacks run in reverse order",
                      fmt::format("{} before branch {}", command, later.record.branch_id));
    const bool is_compensation = branch->record.protocol == registered::Protocol::saga_annotation;
    world_.record_event(is_compensation ? Rare::compensations_ordered : Rare::rollbacks_ordered);
  }
}

void RegisteredChecker::check_protocol(const BranchRef& ref, wire::BranchProtocol::type protocol) const {
  if (protocol == wire_protocol_of(find_branch(ref)->record)) return;
  throw Violation("a command carries the protocol of its branch",
                  fmt::format("{} is sent as {}", brief(ref), wire::to_string(protocol)));
}

void RegisteredChecker::check_route(const BranchRef& ref, const std::string& application,
                                    const std::string& resource) const {
  const registered::Register& record = find_branch(ref)->record;
  if (resource == record.resource &&
      (application == record.application || record.protocol == registered::Protocol::at))
    return;
  throw Violation("only an AT branch is finished by another application",
                  fmt::format("{} received {} for {}", application, brief(ref), resource));
}

}  // namespace vow::sim::coordinator
