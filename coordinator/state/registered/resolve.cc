#include "coordinator/state/registered/resolve.h"

#include <algorithm>
#include <utility>

namespace vow::registered {
namespace {

Status status_of(State state, bool is_leader) {
  switch (state) {
    case State::open:
      break;
    case State::in_doubt:
      return Status::in_doubt;
    case State::committing:
      return Status::committing;
    case State::rolling_back:
      return Status::rolling_back;
  }
  return is_leader ? Status::open : Status::not_leader;
}

Status status_without_entry(const txn::Xid& xid, const txn::Decisions& decisions, Term last_applied,
                            bool is_leader) {
  using txn::History;
  const History history = decisions.epochs().history(xid);
  const bool is_epoch_known = history == History::complete || history == History::truncated;
  if (is_epoch_known && decisions.has_bit(xid)) return Status::committed;

  // A follower may not yet have applied the Open, the epoch, or the ResetTime command that lowers the
  // horizon.
  const bool is_earlier_term = xid.deciding_term() < last_applied;
  const bool is_own_term = is_leader && xid.deciding_term() == last_applied;
  if (!is_earlier_term && !is_own_term) return Status::not_leader;

  if (history == History::missing || history == History::truncated) return Status::history_lost;
  if (history == History::expired || decisions.is_beyond_horizon(xid)) return Status::forgotten;
  // In both cases no Open can apply any more.
  return is_earlier_term || decisions.is_expired(xid) ? Status::rolled_back : Status::invalid;
}

bool lists(const Resolution& resolution, const txn::Preparation& preparation) {
  if (resolution.finished) return std::ranges::count(resolution.finished->preparations, preparation) > 0;
  const Branch* const branch =
      resolution.transaction != nullptr ? resolution.transaction->find(preparation.branch) : nullptr;
  return branch != nullptr && branch->preparation == preparation;
}

txn::Response commit_response(const txn::Xid& xid, const Resolution& resolution,
                              const std::optional<txn::Preparation>& preparation,
                              const txn::Decisions& decisions) {
  if (!preparation || lists(resolution, *preparation)) return {txn::Verdict::committed, resolution.reason};

  // Use the forced outcome instead of the entry, which lacks the branches that were registered after the
  // backup.
  if (resolution.reason == txn::Reason::forced) return decisions.forced_outcomes().response(xid, preparation);
  if (resolution.transaction == nullptr && !resolution.finished)
    return {txn::Verdict::forgotten, txn::Reason::decision_compacted};
  return {txn::Verdict::rolled_back, txn::Reason::preparation_mismatch};
}

}  // namespace

Resolution resolve(const txn::Xid& xid, const Table& table, const txn::Decisions& decisions,
                   Term last_applied, bool is_leader) {
  if (decisions.cluster_id() == 0) return {Status::not_leader};
  if (!decisions.is_local(xid)) return {Status::wrong_cluster};

  if (const Transaction* const transaction = table.find(xid))
    return {status_of(transaction->state, is_leader), transaction->conclusion.reason, transaction};
  if (std::optional<Finished> entry = table.finished().find(xid))
    return {entry->committed ? Status::committed : Status::rolled_back, entry->conclusion.reason, nullptr,
            std::move(entry)};
  if (const txn::ForceOutcome* const forced = decisions.forced_outcomes().find(xid))
    return {forced->committed ? Status::committed : Status::rolled_back, txn::Reason::forced};
  return {status_without_entry(xid, decisions, last_applied, is_leader)};
}

txn::Response to_response(const txn::Xid& xid, const Resolution& resolution,
                          const std::optional<txn::Preparation>& preparation,
                          const txn::Decisions& decisions) {
  using txn::Verdict;
  switch (resolution.status) {
    case Status::open:
      return {Verdict::open};
    case Status::committing:
    case Status::committed:
      return commit_response(xid, resolution, preparation, decisions);
    case Status::rolling_back:
    case Status::rolled_back:
      return {Verdict::rolled_back, resolution.reason};
    case Status::in_doubt:
    case Status::history_lost:
      return {Verdict::forgotten, txn::Reason::history_lost};
    case Status::forgotten:
      return {Verdict::forgotten};
    case Status::invalid:
      return {Verdict::invalid, txn::Reason::unknown_session};
    case Status::wrong_cluster:
      return {Verdict::wrong_cluster};
    case Status::not_leader:
      break;
  }
  return {Verdict::not_leader};
}

}  // namespace vow::registered
