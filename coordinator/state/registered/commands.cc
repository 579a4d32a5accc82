// The rules by which commands change the table. Each rule is checked here, at apply time, because the log may
// hold the proposals of a leader in any order, and in a later term.
#include <algorithm>
#include <type_traits>
#include <utility>

#include "common/base/bug_injection.h"
#include "coordinator/state/registered/table.h"

namespace vow::registered {
namespace {

// Returns whether a forced commit names another preparation of the branch.
bool excludes(const txn::ForceOutcome& command, const txn::Preparation& preparation) {
  const txn::Preparation* const named = command.find(preparation.branch);
  return named != nullptr && *named != preparation;
}

bool accepts(const Transaction& transaction, const txn::ForceOutcome& command) {
  const bool repeats = transaction.conclusion.reason == txn::Reason::forced &&
                       (transaction.state == State::committing) == command.committed;
  if (transaction.state != State::in_doubt && !repeats) return false;

  return std::ranges::none_of(transaction.branches, [&](const Branch& branch) {
    return branch.preparation && excludes(command, *branch.preparation);
  });
}

bool accepts(const Finished& entry, const txn::ForceOutcome& command) {
  const bool repeats = entry.conclusion.reason == txn::Reason::forced && entry.committed == command.committed;
  if (!repeats) return false;

  return std::ranges::none_of(entry.preparations, [&](const txn::Preparation& preparation) {
    return excludes(command, preparation);
  });
}

}  // namespace

Result Table::apply(const Record& record, Term entry_term, bool is_recovering, txn::Decisions& decisions) {
  const Context context{entry_term, is_recovering, decisions};
  const auto dispatch = [&]<class T>(const T& command) -> Result {
    decisions.observe_time(command.timestamp_ms);
    if constexpr (std::is_same_v<T, Open>) {
      return execute(command, context);
    } else {
      if (std::is_same_v<T, Register> && VOW_INJECTED_BUG(register_creates_entry) && !find(command.xid))
        insert({Open{.xid = command.xid}});

      const auto it = slots_.find(command.xid);
      if (it == slots_.end())
        return finished_.contains(command.xid) ? Result::concluded : Result::no_transaction;
      if (at(it->second)->state == State::in_doubt) return Result::in_doubt;
      return execute(command, it->second, context);
    }
  };

  effect_.result = std::visit(dispatch, record);
  return effect_.result;
}

Result Table::execute(const Open& command, const Context& context) {
  const txn::Xid& xid = command.xid;
  if (!xid.is_registered() || !context.decisions.is_local(xid)) return Result::wrong_xid;
  if (xid.deciding_term() != context.entry_term && !VOW_INJECTED_BUG(open_applies_in_any_term))
    return Result::wrong_xid;
  if (slots_.contains(xid) || finished_.contains(xid)) return Result::duplicate;
  if (context.decisions.is_expired(xid)) return Result::expired;

  insert({command});
  return Result::applied;
}

Result Table::execute(const Register& command, Slot slot, const Context& context) {
  const Transaction& transaction = *at(slot);
  const bool is_open = transaction.state == State::open || VOW_INJECTED_BUG(register_after_conclude);
  // Even a repeated registration is rejected now, because its work could start after its rollback.
  if (!is_open && transaction.state == State::rolling_back) return Result::concluded;
  if (is_open && context.decisions.is_expired(command.xid)) return Result::expired;

  const Branch* known = transaction.find(command.branch_id);
  if (known == nullptr && command.preparation) known = transaction.find(command.preparation->branch);
  if (known != nullptr)
    return known->preparation == command.preparation ? Result::duplicate : Result::mismatch;
  if (!is_open) return Result::concluded;

  if (context.is_recovering && command.protocol == Protocol::at) return Result::recovering;
  if (const std::optional<Holder> holder = find_conflict(command.row_hashes, command.xid)) {
    effect_.holder = *holder;
    return Result::conflict;
  }
  add_branch(slot, {command});
  return Result::applied;
}

Result Table::execute(const UpdateBranch& command, Slot slot, const Context&) {
  Transaction& transaction = entries_.edit(slot);
  Branch* const branch = transaction.find(command.branch_id);
  if (branch == nullptr) return Result::no_branch;

  if (command.data) {
    charge(transaction.principal, transaction.application, command.data->size(), branch->data.size());
    std::string(*command.data).swap(branch->data);  // an assignment would keep the old capacity
  }

  // Withdraw only an XA branch. The local commit of an AT branch may have succeeded whatever the participant
  // reports, so that branch still needs its phase two.
  if (branch->protocol != Protocol::xa || command.withdrawal <= branch->withdrawal) return Result::applied;
  if (transaction.state == State::open) {
    branch->withdrawal = command.withdrawal;
    return Result::applied;
  }

  // The conclusion has fixed the set of branches, so a late failure can only be noted.
  if (transaction.state == State::committing && branch->withdrawal == Withdrawal::none &&
      command.withdrawal == Withdrawal::failed)
    branch->failed_after_commit = true;
  return Result::concluded;
}

Result Table::execute(const Conclude& command, Slot slot, const Context& context) {
  txn::Decisions& decisions = context.decisions;
  if (at(slot)->is_concluded() && !VOW_INJECTED_BUG(last_conclude_wins)) return Result::concluded;

  if (!command.commit) {
    conclude(slot, /*commit=*/false, command.reason, command.message, decisions);
  } else if (decisions.is_expired(command.xid) && !VOW_INJECTED_BUG(commit_ignores_deadline)) {
    conclude(slot, /*commit=*/false, txn::Reason::deadline_exceeded, /*message=*/{}, decisions);
  } else {
    conclude(slot, /*commit=*/true, txn::Reason::none, /*message=*/{}, decisions);
  }
  return Result::applied;
}

Result Table::execute(const ReleaseRows&, Slot slot, const Context&) {
  if (at(slot)->state != State::rolling_back) return Result::not_concluded;
  if (at(slot)->locked_rows() == 0) return Result::duplicate;
  release_rows(slot);
  return Result::applied;
}

Result Table::execute(const Force& command, Slot slot, const Context& context) {
  if (!at(slot)->is_concluded()) return Result::not_concluded;
  if (at(slot)->find(command.branch_id) == nullptr) return Result::no_branch;
  if (at(slot)->is_forced(command.branch_id)) return Result::duplicate;

  Transaction& transaction = entries_.edit(slot);
  Force& stored = transaction.conclusion.forced.emplace_back(command);
  stored.timestamp_ms = context.decisions.time_ms();
  charge(transaction.principal, transaction.application, memory_bytes(command), 0);
  return Result::applied;
}

void Table::conclude(Slot slot, bool commit, txn::Reason reason, std::string message,
                     txn::Decisions& decisions) {
  Transaction& transaction = entries_.edit(slot);
  set_state(transaction, commit ? State::committing : State::rolling_back);
  charge(transaction.principal, transaction.application, message.size(), 0);
  transaction.conclusion = {.time_ms = decisions.time_ms(), .reason = reason, .message = std::move(message)};

  // Release the rows of a commit now. A rollback keeps its rows until the branches have restored them,
  // because a change by another transaction would make that fail.
  if (transaction.branches.empty()) {
    finish(slot, decisions);
  } else if (commit || VOW_INJECTED_BUG(rollback_releases_rows_early)) {
    release_rows(slot);
  }
}

void Table::finish(const txn::Finish& command, txn::Decisions& decisions) {
  for (const txn::Xid& xid : command.xids) {
    if (!xid.is_registered()) continue;
    const auto it = slots_.find(xid);
    if (it != slots_.end() && at(it->second)->is_concluded()) finish(it->second, decisions);
  }
}

void Table::advance(txn::Decisions& decisions) {
  for (std::size_t count = 0; count < txn::DropQueue::max_drops_per_advance; ++count) {
    const auto dropped = finished_.pop_due(decisions.time_ms());
    if (!dropped) return;

    const auto& [entry, entry_bytes] = *dropped;
    if (entry.committed) decisions.set_bit(entry.xid);
    charge(entry.principal, entry.application, 0, entry_bytes);
  }
}

bool Table::force(const txn::ForceOutcome& command, txn::Decisions& decisions) {
  decisions.observe_time(command.timestamp_ms);

  // The outcome must be in doubt, lost with the history, or already forced in the same way.
  const Transaction* const transaction = find(command.xid);
  bool is_accepted = false;
  if (transaction != nullptr) {
    is_accepted = accepts(*transaction, command);
  } else if (const std::optional<Finished> entry = finished_.find(command.xid)) {
    is_accepted = accepts(*entry, command);
  } else {
    is_accepted =
        decisions.is_history_lost(command.xid) || decisions.forced_outcomes().find(command.xid) != nullptr;
  }

  // The stored outcome outlives the entry, and covers the preparations that were registered after the backup.
  if (!is_accepted || !decisions.add_forced_outcome(command)) return false;
  if (transaction != nullptr && transaction->state == State::in_doubt)
    conclude(slots_.at(command.xid), command.committed, txn::Reason::forced, command.reason, decisions);
  return true;
}

void Table::restore_from_backup() {
  if (VOW_INJECTED_BUG(restored_entry_expires)) return;
  for (const auto& [xid, slot] : slots_) {
    if (at(slot)->state == State::open) set_state(entries_.edit(slot), State::in_doubt);
  }
}

}  // namespace vow::registered
