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
// A proxy can repeat a request, and each copy enlists the same name with its own nonce. The commit lists the copy whose
// response has arrived, which withdraws the others unless they are prepared. So neither a refusal nor the death of a
// service aborts the transaction before the commit request shows that the branch matters.
#include <algorithm>

#include "common/base/bug_injection.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::txn {
namespace {

using BranchState = OpenBranch::BranchState;

bool is_listed(const OpenBranch& branch, const std::vector<Preparation>& listed) {
  return std::ranges::find(listed, branch.preparation) != listed.end();
}

// Returns whether the commit lists another copy of the branch. A service of another resource cannot supply one.
bool has_listed_copy(const Transaction& transaction, const OpenBranch& branch,
                     const std::vector<Preparation>& listed) {
  return std::ranges::any_of(transaction.branches, [&](const OpenBranch& other) {
    return other.preparation.branch == branch.preparation.branch && other.resource == branch.resource &&
           is_listed(other, listed);
  });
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
    if (const OpenBranch* const branch = transaction->find(preparation)) {
      if (branch->resource != enlistment.resource) return abort(xid, *transaction, Reason::vote_mismatch);
      if (branch->state == BranchState::withdrawn) return {Verdict::rolled_back, Reason::voted_after_commit};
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
  // The caller relies on the work of this resource, so the branch cannot turn out to be read-only.
  const bool is_valid =
      vote.resource == branch.resource && vote.enlistment == 0 && vote.vote_kind != VoteKind::read_only;
  if (!is_valid) return abort(vote.xid, transaction, Reason::vote_mismatch);

  const bool is_prepared = vote.vote_kind == VoteKind::prepared;
  if (branch.state == BranchState::withdrawn)
    return is_prepared ? Response{Verdict::rolled_back, Reason::voted_after_commit}
                       : Response{Verdict::accepted};

  // A branch votes once, and only one copy of a request can be prepared.
  const BranchState failed =
      vote.vote_kind == VoteKind::refused ? BranchState::refused : BranchState::withdrawn;
  const BranchState voted = is_prepared ? BranchState::prepared : failed;
  if (branch.state == voted) return {Verdict::accepted};
  const bool is_second_copy = is_prepared && transaction.find_owner(vote.preparation.branch) != nullptr;
  if (!branch.awaits_vote() || is_second_copy) return abort(vote.xid, transaction, Reason::vote_mismatch);

  if (voted == BranchState::withdrawn && transaction.state == State::open) {
    remove_late_vote(vote, transaction);
    return {Verdict::accepted};
  }

  branch.state = voted;
  branch.session = vote.session;
  branch.voted = {vote.xid, event_ms_};
  if (transaction.state != State::preparing) return {Verdict::accepted};

  // The commit request has listed this branch, or it would be withdrawn.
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

    if (is_listed(branch, listed)) {
      const bool has_failed = branch.state == BranchState::refused || branch.state == BranchState::withdrawn;
      if (has_failed && !VOW_INJECTED_BUG(earlier_refusal_ignored)) return Reason::vote_refused;
    } else if (branch.state != BranchState::withdrawn && !has_listed_copy(transaction, branch, listed)) {
      if (!VOW_INJECTED_BUG(unlisted_late_vote_ignored)) return Reason::vote_not_listed;
    }
  }
  return Reason::none;
}

void OpenTransactions::withdraw_unlisted(Transaction& transaction, const std::vector<Preparation>& listed) {
  for (OpenBranch& branch : transaction.branches) {
    if (branch.votes_late && !is_listed(branch, listed)) branch.state = BranchState::withdrawn;
  }
}

bool OpenTransactions::has_lost_late_vote(const Transaction& transaction, const IsReachable& is_reachable) {
  return std::ranges::any_of(transaction.branches, [&](const OpenBranch& branch) {
    return branch.awaits_late_vote() && !is_reachable(branch) && !VOW_INJECTED_BUG(lost_late_vote_awaited);
  });
}

}  // namespace vow::txn
