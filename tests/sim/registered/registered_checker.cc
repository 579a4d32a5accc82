// The model, and the invariants of the log.
#include "tests/sim/registered/registered_checker.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

std::string brief(const BranchRef& branch) { return fmt::format("{}/{}", brief(branch.xid), branch.id); }

RegisteredChecker::RegisteredChecker(World& world, OutcomeChecker& outcomes,
                                     const machine::Bootstrap& identity, const txn::DecisionOptions& options)
    : world_(world), outcomes_(outcomes), mirror_(std::make_unique<machine::Machine>(options)) {
  mirror_->apply({}, identity);
}

void RegisteredChecker::apply(storage::LogPosition at, const machine::Command& command) {
  mirror_->apply(at, command);
  mirror_->set_applied(at);
  const auto observe = [&]<class T>(const T& record) {
    if constexpr (std::is_same_v<T, registered::Open>) {
      on_open(record, at.term);
    } else if (const auto known = models_.find(record.xid); known != models_.end()) {
      on_record(record, known->second);
    }
    check_entry(record.xid);
  };
  if (const auto* record = std::get_if<registered::Record>(&command)) std::visit(observe, *record);
  if (const auto* finish = std::get_if<txn::Finish>(&command)) {
    for (const txn::Xid& xid : finish->xids) {
      if (!models_.contains(xid)) continue;
      if (Model& model = models_.at(xid); model.stage == Stage::concluded) on_finished(xid, model);
      check_entry(xid);
    }
  }
  if (const auto* force = std::get_if<txn::ForceOutcome>(&command);
      force != nullptr && models_.contains(force->xid)) {
    Model& model = models_.at(force->xid);
    const registered::Resolution resolution = mirror_->resolve_registered(force->xid, true);
    if (model.stage == Stage::in_doubt && (resolution.is_commit() || resolution.is_rollback())) {
      world_.record_event(Rare::registered_in_doubt_forced);
      on_concluded(force->xid, model, resolution.is_commit());
    }
    check_entry(force->xid);
  }
  if (std::holds_alternative<txn::ResetTime>(command) && mirror_->registered().unfinished() > 0)
    world_.record_event(Rare::registered_across_time_reset);
}

void RegisteredChecker::on_open(const registered::Open& open, Term term) {
  if (result() != registered::Result::applied) return;
  const bool is_new = models_.try_emplace(open.xid).second;
  if (!is_new || open.xid.deciding_term() != term || is_expired(open.xid)) {
    throw Violation("a registered transaction opens once, in its own term and before its deadline",
                    fmt::format("{} opened in term {}", brief(open.xid), term.value()));
  }
  world_.trace.line("opened: {}", brief(open.xid));
}

void RegisteredChecker::on_record(const registered::Register& record, Model& model) {
  const BranchRef ref{record.xid, record.branch_id};
  const bool has_conflict = std::ranges::any_of(record.row_hashes, [&](const registered::RowHash& row) {
    return find_other_holder(row, record.xid) != nullptr;
  });
  if (result() == registered::Result::conflict && !has_conflict)
    throw Violation("only a row with a holder causes a conflict", brief(ref));
  if (result() == registered::Result::duplicate && !model.committed.value_or(true))
    throw Violation("no branch starts after its rollback", brief(ref) + " was accepted again");
  if (result() == registered::Result::concluded || result() == registered::Result::no_transaction)
    world_.record_event(Rare::registration_lost_race);
  if (result() != registered::Result::applied) return;

  if (model.stage != Stage::open || is_expired(record.xid) || find_branch(ref) != nullptr)
    throw Violation("a branch registers once, while its transaction is open and has not expired", brief(ref));
  if (has_conflict) throw Violation("a row has at most one holder", brief(ref) + " locked a held row");
  if (record.protocol == registered::Protocol::at && mirror_->restore_info().is_recovering)
    throw Violation("no row is locked in recovery mode", brief(ref));
  if (record.xid.deciding_term() != mirror_->applied().term)
    world_.record_event(Rare::registered_after_failover);
  world_.trace.line("registered: {} in {}, with {} rows", brief(ref), record.resource,
                    record.row_hashes.size());
  model.branches.push_back({.record = record, .registered_at = ++registrations_});
  for (const registered::RowHash& row : record.row_hashes) {
    if (!holders_.try_emplace(row, RowHolder{record.xid, registrations_}).second)
      world_.record_event(Rare::row_locked_again);
  }
}

void RegisteredChecker::on_record(const registered::UpdateBranch& record, Model& model) {
  const BranchRef ref{record.xid, record.branch_id};
  if (find_branch(ref) == nullptr || model.stage == Stage::finished || model.stage == Stage::in_doubt) return;
  BranchModel& branch = branch_of(ref);
  if (record.data && *record.data != branch.record.data) {
    branch.record.data = *record.data;
    branch.has_late_data = model.stage == Stage::concluded;
  }
  if (branch.record.protocol != registered::Protocol::xa || record.withdrawal == registered::Withdrawal::none)
    return;
  const bool has_failed = record.withdrawal == registered::Withdrawal::failed;
  world_.trace.line("withdrawn: {} {}", brief(ref), has_failed ? "has failed" : "is read-only");
  if (model.stage == Stage::open) {
    world_.record_event(Rare::xa_branch_withdrawn);
    branch.withdrawal = record.withdrawal;
  } else if (!has_failed || !*model.committed) {
    // A failure after a commit loses work, so that branch may only finish as unconfirmed.
    branch.has_ended = true;
  }
}

void RegisteredChecker::on_record(const registered::Conclude& record, Model& model) {
  if (model.stage == Stage::in_doubt && result() == registered::Result::applied)
    throw Violation("only an operator concludes a transaction that was open in a backup", brief(record.xid));
  if (model.stage != Stage::open) return;
  if (record.commit && is_expired(record.xid)) world_.record_event(Rare::registered_commit_expired);
  on_concluded(record.xid, model, record.commit && !is_expired(record.xid));
}

void RegisteredChecker::on_record(const registered::ReleaseRows& record, Model& model) {
  if (result() != registered::Result::applied) return;
  const auto is_pending = [](const BranchModel& branch) {
    return branch.record.protocol == registered::Protocol::at && !branch.is_done;
  };
  if (model.stage != Stage::concluded || std::ranges::any_of(model.branches, is_pending))
    throw Violation("a rollback releases its rows only after they are restored", brief(record.xid));
  world_.record_event(Rare::rows_released_before_finish);
  release_rows(record.xid);
}

// The leader itself forces an XA branch that stays unknown. The simulated operator undoes an AT branch before forcing it.
void RegisteredChecker::on_record(const registered::Force& record, Model& /*model*/) {
  if (result() != registered::Result::applied) return;
  world_.record_event(record.operator_name.empty() ? Rare::xa_branch_unconfirmed
                                                   : Rare::registered_branch_forced);
  BranchModel& branch = branch_of({record.xid, record.branch_id});
  branch.is_forced = true;
  if (branch.record.preparation) outcomes_.record_forced(record.xid, branch.record.preparation->branch);
}

void RegisteredChecker::on_concluded(const txn::Xid& xid, Model& model, bool committed) {
  if (model.committed.value_or(committed) != committed)
    throw Violation("a registered transaction has one outcome", brief(xid) + " changed it after a restore");
  world_.trace.line("concluded: {} {}", brief(xid), committed ? "commits" : "rolls back");
  world_.record_event(committed ? Rare::registered_committed : Rare::registered_rolled_back);
  model.stage = Stage::concluded;
  model.committed = committed;
  if (committed) {
    txn::Decide decide{.timestamp_ms = 0, .xid = xid, .branches = {}};
    for (const BranchModel& branch : model.branches) {
      if (branch.record.preparation) decide.branches.push_back({*branch.record.preparation, ""});
    }
    outcomes_.record_decision(mirror_->applied().index, decide);
    release_rows(xid);
  }
  if (std::ranges::all_of(model.branches, &BranchModel::is_lost)) on_finished(xid, model);
}

// OutcomeChecker checks the branches of protocol `vow`.
void RegisteredChecker::on_finished(const txn::Xid& xid, Model& model) {
  for (const BranchModel& branch : model.branches) {
    const bool is_absent = branch.was_unknown && (branch.is_forced || branch.has_ended ||
                                                  branch.withdrawal == registered::Withdrawal::failed);
    if (branch.is_done || is_absent || branch.is_lost || branch.record.preparation ||
        branch.withdrawal == registered::Withdrawal::read_only)
      continue;
    throw Violation("a registered transaction finishes only after all of its branches",
                    brief(BranchRef{xid, branch.record.branch_id}) + " is pending");
  }
  model.stage = Stage::finished;
  release_rows(xid);
}

void RegisteredChecker::release_rows(const txn::Xid& xid) {
  std::erase_if(holders_, [&](const auto& held) { return held.second.xid == xid; });
}

void RegisteredChecker::check_entry(const txn::Xid& xid) const {
  const auto known = models_.find(xid);
  const Model* const model = known == models_.end() ? nullptr : &known->second;
  const bool is_unfinished = model != nullptr && model->stage != Stage::finished;
  if ((mirror_->registered().find(xid) != nullptr) != is_unfinished) {
    throw Violation("a registered transaction has an entry from Open until Finish",
                    brief(xid) + (is_unfinished ? " has none" : " has one"));
  }
  if (model == nullptr) return;
  const registered::Resolution resolution = mirror_->resolve_registered(xid, true);
  const bool has_outcome = resolution.is_commit() || resolution.is_rollback();
  if (has_outcome ? model->committed != resolution.is_commit() : model->stage == Stage::concluded) {
    throw Violation("the first conclusion is the outcome, and no commit follows the deadline",
                    brief(xid) + " has another outcome");
  }
  const std::size_t expected = held_rows(xid);
  const std::size_t locked = is_unfinished ? mirror_->registered().find(xid)->locked_rows() : 0;
  if (locked != expected) {
    throw Violation("a row is locked until its transaction commits or has restored it",
                    fmt::format("{} locks {} rows instead of {}", brief(xid), locked, expected));
  }
}

std::vector<registered::Register> RegisteredChecker::restored(services::Replica& replica) {
  mirror_ = copy_state(replica);
  holders_.clear();
  std::map<std::uint64_t, const BranchModel*> lost;
  for (auto& [xid, model] : models_) {
    const registered::Transaction* const entry = mirror_->registered().find(xid);
    model.stage = entry == nullptr        ? Stage::finished
                  : entry->is_concluded() ? Stage::concluded
                                          : Stage::in_doubt;
    model.committed = model.committed.value_or(false);
    model.was_restored = true;
    if (model.stage == Stage::in_doubt) outcomes_.record_in_doubt(xid);
    for (BranchModel& branch : model.branches) {
      const registered::Branch* const stored =
          entry == nullptr ? nullptr : entry->find(branch.record.branch_id);
      branch.is_lost = stored == nullptr;
      if (stored != nullptr) {
        for (const registered::RowHash& row : stored->row_hashes) holders_[row] = {xid, 0};
      } else if (!branch.is_done && !branch.record.preparation) {
        lost[branch.registered_at] = &branch;
      }
    }
  }
  std::vector<registered::Register> records;
  for (auto next = lost.rbegin(); next != lost.rend(); ++next) records.push_back(next->second->record);
  return records;
}

std::vector<registered::Register> RegisteredChecker::prepared_branches_to_commit(const txn::Xid& xid) const {
  const auto known = models_.find(xid);
  if (known == models_.end() || known->second.was_restored || !known->second.committed.value_or(false))
    return {};

  std::vector<registered::Register> records;
  for (const BranchModel& branch : known->second.branches) {
    const bool is_prepared = branch.record.preparation || branch.record.protocol == registered::Protocol::xa;
    if (is_prepared && branch.withdrawal == registered::Withdrawal::none) records.push_back(branch.record);
  }
  return records;
}

std::size_t RegisteredChecker::held_rows(const txn::Xid& xid) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(holders_, [&](const auto& held) { return held.second.xid == xid; }));
}

const RegisteredChecker::RowHolder* RegisteredChecker::find_other_holder(const registered::RowHash& row,
                                                                         const txn::Xid& xid) const {
  const auto held = holders_.find(row);
  return held == holders_.end() || held->second.xid == xid ? nullptr : &held->second;
}

const RegisteredChecker::BranchModel* RegisteredChecker::find_branch(const BranchRef& ref) const {
  const auto known = models_.find(ref.xid);
  if (known == models_.end()) return nullptr;
  for (const BranchModel& branch : known->second.branches) {
    if (branch.record.branch_id == ref.id) return &branch;
  }
  return nullptr;
}

RegisteredChecker::BranchModel& RegisteredChecker::branch_of(const BranchRef& ref) {
  check_registered(ref);
  return *std::ranges::find(models_.at(ref.xid).branches, ref.id,
                            [](const BranchModel& branch) { return branch.record.branch_id; });
}

}  // namespace vow::sim::coordinator
