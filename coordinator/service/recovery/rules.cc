#include "coordinator/service/recovery/rules.h"

#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/types/prepared_name.h"

namespace vow::services {
namespace {

// Returns true unless it is certain that no step of a saga that the transaction started will be sent again.
// This is the only place that decides whether participants must keep the rows of saga steps.
bool saga_may_run(const txn::Xid& xid, const txn::Response& outcome, const RecoveryState& state) {
  if (state.has_sagas(xid) && !VOW_INJECTED_BUG(reconcile_deletes_running_saga)) return true;

  switch (outcome.verdict) {
    case txn::Verdict::committed:
    case txn::Verdict::rolled_back:
    case txn::Verdict::nothing_to_commit:
      return outcome.reason == txn::Reason::forced;  // the saga was lost with the history
    case txn::Verdict::forgotten:
      // Passing the horizon drops no saga. With any other reason, the saga may be missing from the state.
      return outcome.reason != txn::Reason::none;
    default:  // undecided, of another cluster, or of a later term that this leader has not heard of
      return true;
  }
}

Ruling rule_for_finished_rows(const wire::FoundBranch& found, RecoveryState& state) {
  const auto xid = txn::parse_xid(found.name);
  if (!xid) return {};

  Ruling ruling{.outcome = state.outcome(*xid, std::nullopt, txn::CallerRole::watcher), .xid = *xid};
  if (xid->deadline_ms() <= state.clock_ms() && !saga_may_run(*xid, ruling.outcome, state))
    ruling.action = wire::RecoveryAction::delete_rows;
  return ruling;
}

// Returns the reason why the outcome needs an operator, or an empty string.
std::string_view operator_reason(const Ruling& ruling, std::uint64_t expired_for_ms) {
  const txn::Response& outcome = ruling.outcome;

  // A forged xid may be issued later, so the cluster gives it no outcome.
  if (outcome.verdict == txn::Verdict::invalid && ruling.age_ms >= overdue_branch_ms)
    return name(outcome.reason);

  if (outcome.verdict == txn::Verdict::forgotten)
    return outcome.reason == txn::Reason::none ? name(outcome.verdict) : name(outcome.reason);

  // A branch is prepared after its transaction has begun, so its age also counts if its deadline is in the future.
  const bool is_old = expired_for_ms >= foreign_branch_grace_ms ||
                      ruling.age_ms >= ruling.xid.timeout_s * std::uint64_t{1'000} + foreign_branch_grace_ms;
  const bool is_abandoned = outcome.verdict == txn::Verdict::wrong_cluster && is_old;
  return is_abandoned ? name(outcome.verdict) : std::string_view();
}

// Returns the cause if finishing a decided branch has failed or is overdue. Before the deadline, age alone does not
// make a commit overdue, because a long transaction may have been decided just now.
std::optional<StuckCause> why_unfinished(const wire::FoundBranch& found, const Ruling& ruling,
                                         bool is_expired) {
  if (!found.error.empty()) return StuckCause{StuckCause::Kind::finish_failed};

  // A leader learns of a later term within seconds, so the xid of an old branch with such a term is forged.
  const bool has_unknown_term = ruling.outcome.verdict == txn::Verdict::not_leader;
  const bool is_overdue = ruling.age_ms >= overdue_branch_ms &&
                          (is_expired || has_unknown_term || ruling.action == wire::RecoveryAction::rollback);
  if (is_overdue) return StuckCause{StuckCause::Kind::overdue};
  return std::nullopt;
}

}  // namespace

Ruling reconcile_branch(const wire::FoundBranch& found, const ReconcileRequest& request,
                        RecoveryState& state) {
  if (found.state == wire::FoundState::finished) return rule_for_finished_rows(found, state);

  const auto parsed = txn::parse_prepared_name(found.name);
  // Keep a saga step without querying its outcome. No decision lists a step, so the query would report it as
  // rolled back.
  if (!parsed || parsed->preparation.branch.is_saga_step()) return {};
  const txn::Xid& xid = parsed->xid;

  const bool is_expired = xid.deadline_ms() <= state.clock_ms();
  const std::uint64_t expired_for_ms = is_expired ? state.clock_ms() - xid.deadline_ms() : 0;
  // Count the time since the deadline as a minimum age, because a branch is prepared before its deadline.
  // MariaDB reports no age, so a process that keeps restarting would otherwise never find a branch due.
  const std::uint64_t age_ms = std::max(static_cast<std::uint64_t>(found.age_ms), expired_for_ms);
  const bool is_due = found.state == wire::FoundState::prepared &&
                      age_ms >= static_cast<std::uint64_t>(request.scan.min_age_ms);

  // An agent lists barrier rows only to show that the service has left them open.
  const bool is_barrier = parsed->preparation.branch.view().starts_with('-');
  if (is_barrier && request.scan.is_agent) {
    const txn::Response outcome = state.outcome(xid, parsed->preparation, txn::CallerRole::watcher);
    const bool is_own = outcome.verdict != txn::Verdict::wrong_cluster;
    return {.outcome = outcome, .xid = xid, .age_ms = age_ms, .is_unattended = is_own, .needs_service = true};
  }

  // Do not abort a transaction that may still be running. A barrier row exists from its try on, and an initiator
  // votes only after the slowest of its branches has prepared. If that initiator dies, its session's end aborts it.
  const bool may_be_running = !is_expired && (is_barrier || state.has_live_initiator(xid));
  const bool may_abort = is_due && !may_be_running && !request.protected_xids.contains(xid);

  // Query the outcome. In the role `involved`, the query may roll back the transaction.
  const auto role = may_abort ? txn::CallerRole::involved : txn::CallerRole::watcher;
  Ruling ruling{.outcome = state.outcome(xid, parsed->preparation, role), .xid = xid, .age_ms = age_ms};
  ruling.is_unattended =
      found.state == wire::FoundState::prepared && ruling.outcome.verdict != txn::Verdict::wrong_cluster;

  const std::string_view reason = operator_reason(ruling, expired_for_ms);
  if (!reason.empty()) {
    ruling.action = wire::RecoveryAction::needs_operator;
    ruling.stuck = StuckCause{StuckCause::Kind::needs_operator, reason};
    return ruling;
  }

  // Keep a branch that the decision lists for another resource. Committing it would bypass access control,
  // and a rollback is unsafe because XA RECOVER also lists the branches of other services. An operator's
  // forced outcome lists no resources.
  const txn::Verdict verdict = ruling.outcome.verdict;
  const bool lists_resources =
      verdict == txn::Verdict::committed && ruling.outcome.reason != txn::Reason::forced;
  if (lists_resources && request.foreign_branches.contains(found.name)) {
    ruling.is_unattended = false;
    if (is_expired && age_ms >= overdue_branch_ms) ruling.stuck = StuckCause{StuckCause::Kind::foreign};
    return ruling;
  }

  // Finish the branch if it is due and its transaction is decided.
  const bool is_open = verdict == txn::Verdict::open;
  if (is_due) {
    const bool must_roll_back =
        verdict == txn::Verdict::rolled_back || (is_open && VOW_INJECTED_BUG(reconcile_rolls_back_open));
    if (verdict == txn::Verdict::committed) ruling.action = wire::RecoveryAction::commit;
    if (must_roll_back) ruling.action = wire::RecoveryAction::rollback;
  }
  if (is_open || verdict == txn::Verdict::wrong_cluster) return ruling;

  ruling.stuck = why_unfinished(found, ruling, is_expired);
  return ruling;
}

}  // namespace vow::services
