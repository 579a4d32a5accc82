#include "coordinator/state/txn/resolve.h"

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"

namespace vow::txn {
namespace {

Known known_as(State state) {
  switch (state) {
    case State::open:
    case State::preparing:
      return Known::open;
    case State::deciding:
      return Known::deciding;
    case State::committing:
      return Known::committed;
    case State::rolling_back:
    case State::rolled_back:
      return Known::aborting;
  }
  return Known::open;
}

}  // namespace

Resolution resolve(const Xid& xid, const Decisions& decisions, Term last_applied,
                   const OpenTransactions* leading) {
  if (decisions.cell() == 0) return {Known::ask_leader};
  if (!decisions.is_ours(xid) && !VOW_INJECTED_BUG(answers_for_other_cell)) return {Known::not_ours};
  const bool decides = leading != nullptr && xid.decided_in() == leading->own_term();
  // No other node can have decided a transaction that this leader has not. This check comes first because it
  // is the common case.
  const Transaction* transaction = decides ? leading->find(xid) : nullptr;
  if (transaction != nullptr && transaction->state != State::committing)
    return {known_as(transaction->state)};

  if (const Decision* decision = decisions.find(xid)) return {Known::committed, decision};
  VOW_CHECK(transaction == nullptr, "{} is committing without a decision", to_string(xid));
  if (decisions.has_bit(xid)) return {Known::committed};
  // A follower may not yet have applied the ResetTime command of a term, which lowers the horizon.
  const bool knows_horizon = decides || xid.decided_in() < last_applied;
  if (knows_horizon && decisions.is_beyond_horizon(xid)) return {Known::forgotten};
  if (xid.decided_in() < last_applied) return {Known::rolled_back};
  if (VOW_INJECTED_BUG(answers_for_later_term) && xid.decided_in() > last_applied)
    return {Known::rolled_back};
  if (!decides) return {Known::ask_leader};
  const bool is_ended = leading->is_ended_with_session(xid) && !VOW_INJECTED_BUG(ended_sessions_go_on);
  return {is_ended ? Known::ended_with_session : Known::unseen};
}

Answer answer_without_leading(const Xid& xid, const std::optional<Preparation>& of,
                              const Decisions& decisions, Term last_applied) {
  const Resolution resolution = resolve(xid, decisions, last_applied, nullptr);
  switch (resolution.known) {
    case Known::not_ours:
      return {Verdict::not_ours};
    case Known::forgotten:
      return {Verdict::forgotten};
    case Known::rolled_back:
      return {Verdict::rolled_back, Reason::earlier_term};
    case Known::committed:
      if (!of) return {Verdict::committed};
      if (resolution.decision == nullptr) return {Verdict::forgotten, Reason::only_bit_left};
      if (!resolution.decision->names(*of)) return {Verdict::rolled_back, Reason::another_preparation};
      return {Verdict::committed};
    default:
      return {Verdict::ask_leader};
  }
}

}  // namespace vow::txn
