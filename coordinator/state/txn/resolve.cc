#include "coordinator/state/txn/resolve.h"

#include "common/base/bug_injection.h"
#include "common/base/check.h"

namespace vow::txn {
namespace {

Status to_status(State state) {
  switch (state) {
    case State::open:
    case State::preparing:
      return Status::open;
    case State::deciding:
      return Status::deciding;
    case State::committing:
      return Status::committed;
    case State::rolling_back:
    case State::rolled_back:
      return Status::rolling_back;
  }
  return Status::open;
}

}  // namespace

Resolution resolve(const Xid& xid, const Decisions& decisions, Term last_applied,
                   const OpenTransactions* leader) {
  if (decisions.cluster_id() == 0) return {Status::not_leader};
  if (!decisions.is_local(xid) && !VOW_INJECTED_BUG(resolves_foreign_xid)) return {Status::wrong_cluster};
  // Presumed abort does not apply to a registered transaction, whose status is in state/registered/resolve.h.
  if (xid.is_registered()) return {Status::forgotten};

  // Use the leader's table first, which is the common case. That is safe because no other node can have
  // decided a transaction that this leader has not.
  const bool leads_term = leader != nullptr && xid.deciding_term() == leader->own_term();
  const Transaction* transaction = leads_term ? leader->find(xid) : nullptr;
  if (transaction != nullptr && transaction->state != State::committing)
    return {to_status(transaction->state)};

  // Look for a replicated outcome. A bit is not keyed by the epoch, so it counts only if the epoch belongs
  // to this history.
  if (auto decision = decisions.find(xid)) return {Status::committed, std::move(decision)};
  VOW_CHECK(transaction == nullptr, "{} is committing without a decision", to_string(xid));
  if (decisions.forced_outcomes().find(xid) != nullptr) return {Status::history_lost};
  const History history = decisions.epochs().history(xid);
  const bool is_epoch_known = history == History::complete || history == History::truncated;
  if (is_epoch_known && decisions.has_bit(xid)) return {Status::committed};

  // Give no outcome unless this node has the whole history of the xid's term. Otherwise a decision may exist
  // that this node lacks, and presuming an abort would contradict it.
  if (VOW_INJECTED_BUG(resolves_later_term) && xid.deciding_term() > last_applied)
    return {Status::rolled_back};
  // A follower may not yet have applied the decision, the epoch, or the ResetTime command that lowers the
  // horizon.
  if (!leads_term && xid.deciding_term() >= last_applied) return {Status::not_leader};
  if (history == History::missing || history == History::truncated) return {Status::history_lost};
  if (history == History::expired || decisions.is_beyond_horizon(xid)) return {Status::forgotten};

  // Presume an abort if the xid's term has ended, because only the leader of that term could decide the
  // transaction.
  if (!leads_term) return {Status::rolled_back};
  const bool below_watermark = leader->is_below_watermark(xid) && !VOW_INJECTED_BUG(ended_session_commits);
  return {below_watermark ? Status::below_watermark : Status::unseen};
}

Response follower_response(const Xid& xid, const std::optional<Preparation>& preparation,
                           const Decisions& decisions, Term last_applied) {
  const Resolution resolution = resolve(xid, decisions, last_applied, nullptr);
  switch (resolution.status) {
    case Status::wrong_cluster:
      return {Verdict::wrong_cluster};
    case Status::forgotten:
      return {Verdict::forgotten};
    case Status::history_lost:
      return decisions.forced_outcomes().response(xid, preparation);
    case Status::rolled_back:
      return {Verdict::rolled_back, Reason::leader_changed};
    case Status::committed:
      if (!preparation) return {Verdict::committed};
      if (!resolution.decision) return {Verdict::forgotten, Reason::decision_compacted};
      if (!resolution.decision->includes(*preparation))
        return {Verdict::rolled_back, Reason::preparation_mismatch};
      return {Verdict::committed};
    default:
      return {Verdict::not_leader};
  }
}

}  // namespace vow::txn
