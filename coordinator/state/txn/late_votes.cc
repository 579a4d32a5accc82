// The rules for a branch whose service responds to its caller before it prepares.
//
// The service enlists the branch's nonce while it works. If the leader accepts that, the service lists the branch in its
// response, and prepares and votes while the caller continues. The commit waits for the vote.
//
// The enlistment takes the place of the vote in two checks. Suppose that a gateway drops the branch from the response. A
// commit request could arrive before the vote, and would commit the other branches without it. Or suppose that another
// service sends a vote with the listed name and nonce. Only the enlistment says whose vote that has to be.
//
//    enlisted ──vote `prepared`──▶ prepared    the commit must list it
//       ├───────vote `refused`───▶ refused     the caller has a success without work, so the commit fails
//       └───────vote `withdrawn`─▶ (removed)   the caller has a failure, so the commit must not list it
//
// Two requests can have the same branch name, each with its own nonce. Usually a proxy has repeated one. But a gateway may
// also send two different requests with one context, and pass on only the second response. The leader cannot tell these
// apart, or know whether the first has responded. So the enlistment owns the name, as a vote does: the other request must
// prepare first, and its vote aborts the transaction.
//
// Neither a refusal nor the death of a service aborts the transaction before the commit request. The initiator would
// learn of that through its next call, whose response cannot have the cause.
#include <algorithm>

#include "common/base/bug_injection.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::txn {
namespace {

using BranchState = OpenBranch::BranchState;

bool is_listed(const OpenBranch& branch, const std::vector<Preparation>& listed) {
  return std::ranges::find(listed, branch.preparation) != listed.end();
}

}  // namespace

Response OpenTransactions::enlist_late_vote(const Enlistment& enlistment, std::uint64_t now_ms) {
  const Xid& xid = enlistment.xid;
  const Preparation preparation{enlistment.branch, enlistment.nonce};
  if (const auto known = known_response(xid, preparation)) return *known;

  Transaction* transaction = table_.find(xid);
  if (is_expired(xid, now_ms)) {
    if (transaction != nullptr) return abort(xid, *transaction, Reason::deadline_exceeded);
    return {Verdict::rolled_back, Reason::deadline_exceeded};
  }

  // A repeated enlistment has no effect. Neither has one that the vote has overtaken.
  if (transaction != nullptr) {
    if (const OpenBranch* const branch = transaction->find(enlistment.branch)) {
      if (branch->preparation != preparation) return {Verdict::invalid, Reason::enlistment_mismatch};
      if (branch->resource != enlistment.resource) return abort(xid, *transaction, Reason::vote_mismatch);
      return {Verdict::accepted};
    }
    if (transaction->state == State::preparing && !VOW_INJECTED_BUG(late_vote_enlists_after_commit))
      return {Verdict::rolled_back, Reason::voted_after_commit};
  }

  if (const auto rejection = admit_new_branch(xid, enlistment.resource, transaction, now_ms))
    return *rejection;
  transaction->branches.push_back({.preparation = preparation,
                                   .resource = enlistment.resource,
                                   .session = enlistment.session,
                                   .state = BranchState::enlisted,
                                   .votes_late = true});
  return {Verdict::accepted};
}

Response OpenTransactions::update_late_vote(const Vote& vote, Transaction& transaction, OpenBranch& branch,
                                            std::uint64_t now_ms) {
  // Another request with this name has nothing to withdraw.
  const bool is_same = vote.preparation == branch.preparation;
  if (!is_same && vote.vote_kind == VoteKind::withdrawn) return {Verdict::accepted};

  // The caller relies on the work of this request in this resource, so the branch cannot turn out to be read-only.
  const bool is_valid = (is_same || VOW_INJECTED_BUG(copy_replaces_late_vote)) &&
                        vote.resource == branch.resource && vote.enlistment == 0 &&
                        vote.vote_kind != VoteKind::read_only;
  if (!is_valid) return abort(vote.xid, transaction, Reason::vote_mismatch);

  // A branch votes once. After the commit request, which lists it, a withdrawal counts as a refusal.
  const bool is_prepared = vote.vote_kind == VoteKind::prepared;
  const BranchState voted = is_prepared ? BranchState::prepared : BranchState::refused;
  if (branch.state == voted) return {Verdict::accepted};
  if (!branch.awaits_vote()) return abort(vote.xid, transaction, Reason::vote_mismatch);

  if (vote.vote_kind == VoteKind::withdrawn && transaction.state == State::open) {
    remove_late_vote(vote, transaction);
    return {Verdict::accepted};
  }

  branch.preparation = vote.preparation;
  branch.state = voted;
  branch.session = vote.session;
  branch.voted = {vote.xid, event_ms_};
  if (transaction.state != State::preparing) return {Verdict::accepted};

  if (!is_prepared && !VOW_INJECTED_BUG(late_refusal_ignored))
    return abort(vote.xid, transaction, Reason::vote_refused);
  if (!transaction.awaits_votes()) decide(vote.xid, transaction, now_ms);
  return {Verdict::accepted};
}

// A transaction without any branch need not use its initiator's quota. Nothing has been reported about it, and it is as
// if the leader had never seen it.
void OpenTransactions::remove_late_vote(const Vote& vote, Transaction& transaction) {
  std::erase_if(transaction.branches,
                [&](const OpenBranch& branch) { return branch.preparation == vote.preparation; });
  if (transaction.branches.empty()) erase(vote.xid, transaction);
}

Reason OpenTransactions::compare_late_votes(const Transaction& transaction,
                                            const std::vector<Preparation>& listed) {
  for (const OpenBranch& branch : transaction.branches) {
    if (!branch.votes_late) continue;

    if (!is_listed(branch, listed) && !VOW_INJECTED_BUG(unlisted_late_vote_ignored))
      return Reason::vote_not_listed;
    if (branch.state == BranchState::refused && !VOW_INJECTED_BUG(earlier_refusal_ignored))
      return Reason::vote_refused;
  }
  return Reason::none;
}

bool OpenTransactions::has_lost_late_vote(const Transaction& transaction, const IsReachable& is_reachable) {
  return std::ranges::any_of(transaction.branches, [&](const OpenBranch& branch) {
    return branch.awaits_late_vote() && !is_reachable(branch) && !VOW_INJECTED_BUG(lost_late_vote_awaited);
  });
}

}  // namespace vow::txn
