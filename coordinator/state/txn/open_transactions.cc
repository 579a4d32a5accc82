// Records votes and rollbacks in the leader's memory, and keeps a reported rollback final.
//
// Only a commit decision is replicated. A rollback writes no record, so nothing in the log prevents a later
// commit. Suppose that the leader reports a rollback to one service, which undoes its branch, and then
// forgets the transaction. The initiator's delayed votes and commit request would open it again, and commit
// the other branches.
//
// A transaction that is rolled back therefore leaves a tombstone, which is dropped only when another rule
// rejects the commit anyway: the deadline, which is part of the xid, has passed, or the session's abort
// watermark covers the transaction. The tombstones may be lost with the leadership, because the xid also
// names the only term that can decide it. A later leader treats a transaction of that term without a decision
// as rolled back.
#include "coordinator/state/txn/open_transactions.h"

#include <algorithm>

#include "common/base/bug_injection.h"
#include "coordinator/state/txn/resolve.h"

namespace vow::txn {
namespace {

using BranchState = OpenBranch::BranchState;

BranchState state_for_vote(VoteKind vote_kind) {
  switch (vote_kind) {
    case VoteKind::prepared:
      return BranchState::prepared;
    case VoteKind::read_only:
      return BranchState::read_only;
    case VoteKind::refused:
    case VoteKind::withdrawn:
      return BranchState::refused;
  }
  return BranchState::refused;
}

// Returns the counter of a session or principal for transactions in this state.
template <class Counts>
std::size_t& state_counter(State state, Counts& session) {
  if (state == State::committing) return session.committing;
  const bool is_tombstone = state == State::rolling_back || state == State::rolled_back;
  return is_tombstone ? session.tombstones : session.undecided;
}

}  // namespace

Response OpenTransactions::vote(const Vote& vote, std::uint64_t now_ms) {
  const std::optional<Preparation> preparation = vote.preparation;
  if (const auto known = known_response(vote.xid, preparation)) {
    // Accept a repeated read-only vote even while the decision is in flight. Such a branch takes no part in
    // phase two, so it need not wait for the outcome.
    const Transaction* transaction = table_.find(vote.xid);
    const bool deciding = transaction != nullptr && transaction->state == State::deciding;
    if (deciding && vote.vote_kind == VoteKind::read_only && transaction->includes(vote.preparation))
      return {Verdict::accepted};
    return *known;
  }

  // Reject a vote after the deadline. The transaction's tombstone may be gone by then, so the vote must not
  // open it again.
  if (is_expired(vote.xid, now_ms)) {
    if (Transaction* transaction = table_.find(vote.xid)) {
      return abort(vote.xid, *transaction, Reason::deadline_exceeded);
    }
    return {Verdict::rolled_back, Reason::deadline_exceeded};
  }

  // Handle a branch that has enlisted its nonce. Any other has nothing to withdraw.
  Transaction* transaction = table_.find(vote.xid);
  OpenBranch* const branch = transaction != nullptr ? transaction->find(vote.preparation.branch) : nullptr;
  if (branch != nullptr && branch->votes_late) return update_late_vote(vote, *transaction, *branch, now_ms);
  if (vote.vote_kind == VoteKind::withdrawn) return {Verdict::accepted};

  // Handle a branch that is shared, or has voted before.
  if (branch != nullptr) return update_vote(vote, *transaction, *branch, now_ms);

  // Roll back only this branch. The commit request has fixed the set of branches without it, so the others
  // may still commit.
  if (transaction != nullptr && transaction->state == State::preparing)
    return {Verdict::rolled_back, Reason::voted_after_commit};

  // Abort on a refusal without checking the quotas, so that overload cannot prevent a rollback.
  if (vote.vote_kind == VoteKind::refused) {
    if (transaction == nullptr) return add_tombstone(vote.xid, Reason::vote_refused, now_ms);
    if (transaction->branches.size() < options_.max_branches) add_vote(vote, *transaction);
    return abort(vote.xid, *transaction, Reason::vote_refused);
  }

  // Add the branch, and open the transaction if this is its first vote. A shared branch must enlist first.
  if (vote.enlistment != 0) return {Verdict::invalid, Reason::not_enlisted};
  if (const auto rejection = admit_new_branch(vote.xid, vote.resource, transaction, now_ms))
    return *rejection;
  add_vote(vote, *transaction);
  return {Verdict::accepted};
}

std::optional<Response> OpenTransactions::admit_new_branch(const Xid& xid, const std::string& resource,
                                                           Transaction*& transaction, std::uint64_t now_ms) {
  if (const auto rejection = this->check_admission(resource)) return rejection;
  if (transaction == nullptr) {
    if (const auto rejection = this->check_admission(xid, now_ms)) return rejection;
    transaction = &add(xid, State::open);
  }
  return admit_branch(xid, *transaction);
}

void OpenTransactions::add_vote(const Vote& vote, Transaction& transaction) const {
  transaction.branches.push_back({.preparation = vote.preparation,
                                  .resource = vote.resource,
                                  .session = vote.session,
                                  .enlistment = 0,
                                  .state = state_for_vote(vote.vote_kind),
                                  .voted = {vote.xid, event_ms_}});
}

Response OpenTransactions::update_vote(const Vote& vote, Transaction& transaction, OpenBranch& branch,
                                       std::uint64_t now_ms) {
  // Abort if the enlistment number differs. The branch was lost and recreated, so it lacks the work of
  // earlier calls.
  if (branch.enlistment != vote.enlistment) return abort(vote.xid, transaction, Reason::enlistment_mismatch);

  // A branch votes once. A duplicate has no effect, and any other vote aborts the transaction.
  if (!branch.awaits_vote()) {
    const bool repeated = branch.state == state_for_vote(vote.vote_kind) &&
                          (branch.preparation == vote.preparation || VOW_INJECTED_BUG(nonce_ignored));
    if (repeated) return {Verdict::accepted};
    return abort(vote.xid, transaction, Reason::vote_mismatch);
  }

  // The checks of a vote concern its resource, but the commands go to that of the enlistment.
  if (vote.vote_kind != VoteKind::refused && vote.resource != branch.resource)
    return abort(vote.xid, transaction, Reason::vote_mismatch);

  branch.preparation = vote.preparation;
  branch.session = vote.session;
  branch.state = state_for_vote(vote.vote_kind);
  branch.voted = {vote.xid, event_ms_};
  if (vote.vote_kind == VoteKind::refused) return abort(vote.xid, transaction, Reason::vote_refused);

  // Propose the decision if a commit request was waiting for this vote.
  const bool complete = !transaction.awaits_votes();
  if (transaction.state == State::preparing && complete) {
    decide(vote.xid, transaction, now_ms);
  }
  return {Verdict::accepted};
}

Response OpenTransactions::enlist(const Enlistment& enlistment, std::uint64_t now_ms) {
  if (!enlistment.nonce.is_zero()) return enlist_late_vote(enlistment, now_ms);

  Transaction* transaction = table_.find(enlistment.xid);
  if (const auto known = known_response(enlistment.xid, std::nullopt)) {
    // Once a decision is proposed, only an enlistment that it includes is accepted.
    const bool fixed = known->verdict == Verdict::pending || known->verdict == Verdict::committed;
    if (!fixed) return *known;
    const bool is_compacted = known->verdict == Verdict::committed && !decisions_.contains(enlistment.xid);
    if (is_compacted) return {Verdict::forgotten, Reason::decision_compacted};

    // Work under another enlistment or branch name is not in the decision, and never will be.
    if (!is_in_decision(enlistment)) return {Verdict::rolled_back, Reason::voted_after_commit};

    // Without the number, this may be a late duplicate. If accepted, it would keep its locks until the deadline.
    const bool has_number = transaction != nullptr && enlistment.xid.deciding_term() == own_term_;
    return has_number ? Response{Verdict::accepted}
                      : Response{Verdict::forgotten, Reason::decision_compacted};
  }

  if (is_expired(enlistment.xid, now_ms)) {
    if (transaction != nullptr) return abort(enlistment.xid, *transaction, Reason::deadline_exceeded);
    return {Verdict::rolled_back, Reason::deadline_exceeded};
  }
  if (enlistment.enlistment == 0) return {Verdict::invalid, Reason::not_enlisted};

  // As for a vote, a duplicate has no effect, and no branch can join once the set is fixed.
  if (transaction != nullptr) {
    if (const OpenBranch* branch = transaction->find(enlistment.branch)) {
      if (branch->enlistment == enlistment.enlistment) return {Verdict::accepted};
      return abort(enlistment.xid, *transaction, Reason::enlistment_mismatch);
    }
    if (transaction->state == State::preparing) return {Verdict::rolled_back, Reason::voted_after_commit};
  }

  // Add the branch, and open the transaction if this is its first.
  if (const auto rejection = admit_new_branch(enlistment.xid, enlistment.resource, transaction, now_ms))
    return *rejection;
  transaction->branches.push_back({.preparation = {enlistment.branch, Nonce()},
                                   .resource = enlistment.resource,
                                   .session = enlistment.session,
                                   .enlistment = enlistment.enlistment,
                                   .state = BranchState::enlisted});
  return {Verdict::accepted};
}

bool OpenTransactions::is_in_decision(const Enlistment& enlistment) const {
  if (enlistment.xid.deciding_term() == own_term_) {
    if (const Transaction* transaction = table_.find(enlistment.xid)) {
      return std::ranges::any_of(transaction->branches, [&](const OpenBranch& branch) {
        return branch.preparation.branch == enlistment.branch && branch.enlistment == enlistment.enlistment;
      });
    }
  }

  // Compare only the branch name, because an applied decision does not record enlistment numbers.
  const std::optional<Decision> decision = decisions_.find(enlistment.xid);
  if (!decision) return false;
  return std::ranges::any_of(decision->branches, [&](const DecidedBranch& branch) {
    return branch.preparation.branch == enlistment.branch;
  });
}

std::optional<Response> OpenTransactions::reject_if_not_issued(const Xid& xid, std::uint64_t now_ms) const {
  if (xid.begin_ms > now_ms + options_.max_clock_skew_ms)
    return Response{Verdict::invalid, Reason::begin_time_in_future};
  if (xid.session == 0 || xid.session > last_session_) {
    return Response{Verdict::invalid, Reason::unknown_session};
  }
  return std::nullopt;
}

std::optional<Response> OpenTransactions::known_response(
    const Xid& xid, const std::optional<Preparation>& preparation) const {
  const Resolution resolution = resolve(xid, decisions_, own_term_, this);
  switch (resolution.status) {
    case Status::wrong_cluster:
      return Response{Verdict::wrong_cluster};
    case Status::forgotten:
      return Response{Verdict::forgotten};
    case Status::history_lost:
      return decisions_.forced_outcomes().response(xid, preparation);
    case Status::not_leader:
      return Response{Verdict::not_leader};
    case Status::rolled_back:
      // The transaction belongs to an earlier term, which ended without a decision for it.
      return Response{Verdict::rolled_back, Reason::leader_changed};
    case Status::committed:
      return response_from_decision(xid, resolution.decision, preparation);
    case Status::deciding:
      // A preparation outside the fixed set can never commit, whatever becomes of the decision.
      if (preparation && !table_.find(xid)->includes(*preparation))
        return Response{Verdict::rolled_back, Reason::preparation_mismatch};
      return Response{Verdict::pending};
    case Status::rolling_back: {
      // The transaction has a tombstone in this term, whether or not its branches have confirmed. If it had
      // nothing to commit, repeat that verdict, except to a preparation that was not part of it. Such a
      // preparation came too late, and must be told to roll back its work.
      const Transaction& transaction = *table_.find(xid);
      const bool all_read_only =
          transaction.reason == Reason::all_read_only && (!preparation || transaction.includes(*preparation));
      if (all_read_only) return Response{Verdict::nothing_to_commit};
      return Response{Verdict::rolled_back, transaction.reason, transaction.unfinished()};
    }
    case Status::below_watermark:
      return Response{Verdict::rolled_back,
                      is_retired(xid.session) ? Reason::session_retired : Reason::too_many_tombstones};
    case Status::open:
    case Status::unseen:
      return std::nullopt;
  }
  return std::nullopt;
}

Response OpenTransactions::response_from_decision(const Xid& xid, const std::optional<Decision>& decision,
                                                  const std::optional<Preparation>& preparation) const {
  // The bit shows that the transaction committed, but not with which preparations.
  if (!decision) {
    return preparation ? Response{Verdict::forgotten, Reason::decision_compacted}
                       : Response{Verdict::committed};
  }

  // A decision commits exactly the preparations that it lists.
  if (preparation && !decision->includes(*preparation) && !VOW_INJECTED_BUG(nonce_ignored)) {
    return {Verdict::rolled_back, Reason::preparation_mismatch};
  }

  const Transaction* transaction = table_.find(xid);
  return {Verdict::committed, Reason::none, transaction == nullptr ? 0 : transaction->unfinished()};
}

const Transaction* OpenTransactions::find(const Xid& xid) const { return table_.find(xid); }

Transaction& OpenTransactions::add(const Xid& xid, State state) {
  const auto [slot, transaction] = table_.insert(xid);
  transaction->state = state;
  increment_counts(xid, state, transaction->weight);

  // Schedule the deadline for tick(). It does not affect a committed transaction, and sweep() handles distant
  // deadlines.
  if (state != State::committing && xid.timeout_s <= max_bucketed_timeout_s) {
    const bool is_early = state == State::rolled_back && VOW_INJECTED_BUG(drops_tombstones_early);
    const std::uint64_t bucket = is_early ? 0 : xid.deadline_ms() / bucket_ms + 1;
    deadline_buckets_[bucket].push_back(slot);
    ++bucket_entries_;
  }
  return *transaction;
}

Response OpenTransactions::add_tombstone(const Xid& xid, Reason reason, std::uint64_t now_ms) {
  // An expired transaction cannot commit, so it needs no tombstone.
  if (is_expired(xid, now_ms)) return {Verdict::rolled_back, Reason::deadline_exceeded};
  // Neither can a transaction whose timeout exceeds the limit.
  if (xid.timeout_s > options_.max_timeout_s) return {Verdict::rolled_back, Reason::timeout_too_long};
  // An xid that was never issued (unknown session, future begin time) may be issued later: give no outcome.
  if (const auto rejection = reject_if_not_issued(xid, now_ms)) return *rejection;

  // Remember the rollback. A session without quota for a tombstone raises its watermark instead, which rolls
  // back its earlier transactions without votes as well.
  const Response response = reason == Reason::all_read_only ? Response{Verdict::nothing_to_commit}
                                                            : Response{Verdict::rolled_back, reason};
  if (needs_watermark(counts_of(xid))) {
    // Give no outcome for a begin time in the future. The watermark would have to cover that time, and would
    // roll back transactions that have yet to begin.
    if (xid.begin_ms > now_ms) return {Verdict::unknown};
    std::uint64_t& watermark_ms = abort_watermarks_ms_[xid.session];
    if (!VOW_INJECTED_BUG(tombstones_evicted)) watermark_ms = std::max(watermark_ms, xid.begin_ms);
    report_outcome(xid, Transaction(), response, std::vector<OpenBranch>());
    return response;
  }

  Transaction& transaction = add(xid, State::rolled_back);
  transaction.reason = reason;
  report_outcome(xid, transaction, response, transaction.branches);
  return response;
}

void OpenTransactions::increment_counts(const Xid& xid, State state, std::size_t weight) {
  ++counts_[static_cast<std::size_t>(state)];
  state_counter(state, total_) += weight;
  if (state == State::rolled_back) rolled_back_weight_ += weight;

  if (xid.deciding_term() != own_term_) return;  // the session belongs to an earlier term
  const auto [session, is_new] = sessions_.try_emplace(xid.session);
  if (is_new) session->second.principal = find_principal(xid.session);
  state_counter(state, session->second) += weight;
  if (PrincipalCounts* principal = session->second.principal) state_counter(state, *principal) += weight;
}

void OpenTransactions::decrement_counts(const Xid& xid, State state, std::size_t weight) {
  --counts_[static_cast<std::size_t>(state)];
  state_counter(state, total_) -= weight;
  if (state == State::rolled_back) rolled_back_weight_ -= weight;

  if (xid.deciding_term() != own_term_) return;
  const auto session = sessions_.find(xid.session);
  state_counter(state, session->second) -= weight;
  if (PrincipalCounts* principal = session->second.principal) state_counter(state, *principal) -= weight;
  if (session->second == SessionCounts()) sessions_.erase(session);
}

OpenTransactions::SessionCounts OpenTransactions::counts_of(const Xid& xid) const {
  if (xid.deciding_term() != own_term_) return {};
  const auto session = sessions_.find(xid.session);
  if (session == sessions_.end()) return SessionCounts{.principal = find_principal(xid.session)};
  return session->second;
}

void OpenTransactions::update_watermarks(std::uint64_t now_ms) {
  // Minimum interval between increases of a session's watermark. The session may add tombstones meanwhile.
  constexpr std::uint64_t min_interval_ms = 1'000;

  // Raise the watermark of each session that has too many tombstones. sweep() then removes them.
  const std::size_t max = max_session_tombstones();
  if (2 * total_.tombstones > max) {
    for (const auto& [session, counts] : sessions_) {
      if (counts.tombstones <= max && !has_too_many_tombstones(counts.principal)) continue;
      std::uint64_t& watermark_ms = abort_watermarks_ms_[session];
      if (watermark_ms + min_interval_ms <= now_ms) watermark_ms = now_ms;
    }
  }

  // A watermark can be dropped once every transaction that it covers has expired.
  const std::uint64_t max_timeout_ms = options_.max_timeout_s * std::uint64_t{1'000};
  std::erase_if(abort_watermarks_ms_,
                [&](const auto& entry) { return entry.second + max_timeout_ms < now_ms; });
}

void OpenTransactions::retire_session(std::uint32_t session) {
  if (session >= retired_.size()) retired_.resize(session + 1);
  retired_[session] = true;
  abort_watermarks_ms_.erase(session);

  // Its open transactions hold locks, so they should not wait for the usual scan. So does a commit that waits for its
  // vote.
  const auto counts = sessions_.find(session);
  const bool has_transactions = counts != sessions_.end() && counts->second.undecided > 0;
  if (has_transactions || count(State::preparing) > 0) urgent_pages_ = table_.page_count();
}

bool OpenTransactions::is_below_watermark(const Xid& xid) const {
  if (is_retired(xid.session)) return true;
  const auto watermark = abort_watermarks_ms_.find(xid.session);
  return watermark != abort_watermarks_ms_.end() && xid.begin_ms <= watermark->second;
}

void OpenTransactions::sweep(std::uint64_t now_ms, const IsReachable& is_reachable) {
  // Number of calls per full scan of the table, which takes a few seconds.
  constexpr std::size_t calls_per_scan = 64;
  constexpr std::size_t max_urgent_pages = 64;  // in one call
  if (table_.size() == 0) return;

  const std::size_t urgent = std::min(urgent_pages_, max_urgent_pages);
  urgent_pages_ -= urgent;

  // Collect first, because processing a transaction may erase it from the table.
  std::vector<Xid> due;
  std::vector<Xid> damaged;
  for (std::size_t n = std::max(table_.page_count() / calls_per_scan + 1, urgent); n > 0; --n) {
    sweep_page_ = (sweep_page_ + 1) % table_.page_count();
    table_.for_each_in_page(sweep_page_, [&](const Xid& xid, const Transaction& transaction) {
      const auto is_lost = [&](const OpenBranch& branch) { return branch.is_lost(is_reachable); };
      if (needs_sweep(xid, transaction, now_ms, is_reachable))
        due.push_back(xid);
      else if (std::ranges::any_of(transaction.branches, is_lost))
        damaged.push_back(xid);
    });
  }

  for (const Xid& xid : damaged) drop_lost_branches(xid, *table_.find(xid), is_reachable);

  for (const Xid& xid : due) {
    Transaction& transaction = *table_.find(xid);
    const bool is_undecided = transaction.state == State::open || transaction.state == State::preparing;
    if (is_undecided && !is_expired(xid, now_ms)) {
      // Before its deadline, an undecided transaction is due only if the session of a party has ended.
      abort(xid, transaction, is_retired(xid.session) ? Reason::session_retired : Reason::vote_missing);
    } else if (transaction.state == State::rolling_back) {
      // Stop waiting for confirmations. The deadline or the watermark now prevents a commit.
      const Response response{Verdict::rolled_back, transaction.reason, transaction.unfinished()};
      report_outcome(xid, transaction, response, std::move(transaction.branches));
      erase(xid, transaction);
    } else {
      handle_deadline(xid, transaction);
    }
  }
}

// No process would execute a command for such a branch, so the commit would wait until the deadline. The
// branch needs no rollback either: its work ends with its connection, and a scan finds it if it is prepared.
void OpenTransactions::drop_lost_branches(const Xid& xid, Transaction& transaction,
                                          const IsReachable& is_reachable) {
  for (OpenBranch& branch : transaction.branches) {
    if (branch.is_lost(is_reachable)) branch.state = BranchState::refused;
  }

  if (transaction.state == State::rolling_back)
    finish_if_done(xid, transaction);
  else if (!VOW_INJECTED_BUG(commits_without_lost_branch))
    abort(xid, transaction, Reason::enlistment_mismatch);
}

bool OpenTransactions::needs_sweep(const Xid& xid, const Transaction& transaction, std::uint64_t now_ms,
                                   const IsReachable& is_reachable) const {
  const auto is_served = [&] {
    return std::any_of(transaction.branches.begin(), transaction.branches.end(),
                       [&](const OpenBranch& branch) { return branch.has_work() && is_reachable(branch); });
  };

  // The rollbacks of a dead process get the usual time, unless tombstones are scarce.
  const bool has_usual_time = is_retired(xid.session) && 2 * total_.tombstones <= options_.max_tombstones;

  switch (transaction.state) {
    case State::open:
      return is_expired(xid, now_ms) || is_retired(xid.session);
    case State::preparing:
      return is_expired(xid, now_ms) || is_retired(xid.session) ||
             has_lost_late_vote(transaction, is_reachable);
    case State::rolled_back:
      return is_expired(xid, now_ms) || is_below_watermark(xid);
    case State::rolling_back:
      // Stop waiting early for a session that exceeds its tombstone quota and does not confirm its rollbacks.
      if (is_below_watermark(xid) && !has_usual_time)
        return now_ms >= xid.begin_ms + options_.unserved_timeout_ms || !is_served();
      return now_ms >= xid.deadline_ms() + options_.unserved_timeout_ms && !is_served();
    case State::deciding:
    case State::committing:
      return false;
  }
  return false;
}

}  // namespace vow::txn
