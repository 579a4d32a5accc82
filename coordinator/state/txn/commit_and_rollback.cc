// Transaction completion: commit, rollback, deadlines and phase-two confirmations.
#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/state/txn/open_transactions.h"
#include "coordinator/state/txn/resolve.h"

namespace vow::txn {
namespace {

using BranchState = OpenBranch::BranchState;

// A shared branch has no nonce until it votes, so the commit request lists it without one.
bool matches_preparation(const OpenBranch& branch, const Preparation& listed) {
  if (branch.preparation.branch != listed.branch) return false;
  if (branch.enlistment != 0 && listed.nonce.is_zero()) return true;
  return branch.preparation.nonce == listed.nonce && (branch.votes_late || !branch.awaits_vote());
}

// Checks that every listed preparation exists and that every branch with work is listed.
Reason compare_branches(const Transaction& transaction, const std::vector<Preparation>& listed) {
  const auto& branches = transaction.branches;
  if (VOW_INJECTED_BUG(compares_count_not_set)) {
    return listed.size() == branches.size() ? Reason::none : Reason::vote_missing;
  }

  for (const Preparation& entry : listed) {
    const auto matches = [&](const OpenBranch& branch) { return matches_preparation(branch, entry); };
    if (std::none_of(branches.begin(), branches.end(), matches)) return Reason::vote_missing;
  }

  for (const OpenBranch& branch : branches) {
    const auto matches = [&](const Preparation& entry) { return matches_preparation(branch, entry); };
    if (branch.has_work() && std::none_of(listed.begin(), listed.end(), matches))
      return Reason::vote_not_listed;
  }
  return Reason::none;
}

// Returns whether a decision that includes the transaction's branches may be applied soon.
bool is_finalizing(State state) { return state == State::preparing || state == State::deciding; }

// Returns whether the outcome is fixed and some branches have yet to confirm it.
bool is_in_phase_two(State state) { return state == State::committing || state == State::rolling_back; }

}  // namespace

Response OpenTransactions::commit(const Xid& xid, const std::vector<Preparation>& listed,
                                  std::uint64_t now_ms, bool involves_saga) {
  if (const auto known = known_response(xid, std::nullopt)) return *known;

  // Handle a transaction that the leader has not seen, so no branch has voted or enlisted.
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr) {
    if (is_expired(xid, now_ms)) return {Verdict::rolled_back, Reason::deadline_exceeded};
    if (const auto rejection = this->check_admission(xid, now_ms)) return *rejection;

    // Only a saga can make this transaction commit. Otherwise leave a tombstone, because a late vote and a
    // second commit request could contradict the outcome that is returned here.
    if (!listed.empty()) return add_tombstone(xid, Reason::vote_missing, now_ms);
    if (!involves_saga) return add_tombstone(xid, Reason::all_read_only, now_ms);
    transaction = &add(xid, State::open);
  }
  if (is_expired(xid, now_ms)) return abort(xid, *transaction, Reason::deadline_exceeded);

  // Check that the request lists exactly the branches that have work. Committing any other set would lose a
  // part of the transaction, or include work that the initiator does not know.
  Reason mismatch = compare_branches(*transaction, listed);
  if (mismatch == Reason::none) mismatch = compare_late_votes(*transaction, listed);
  if (transaction->state == State::preparing) {
    // An earlier commit has fixed the set of branches. Either list may be the intended one, so a
    // request that differs changes nothing.
    if (mismatch != Reason::none) return {Verdict::invalid, Reason::commit_mismatch};
    return {Verdict::pending};
  }
  if (mismatch != Reason::none) return abort(xid, *transaction, mismatch);
  if (exceeds_resource_limit(*transaction)) return {Verdict::overloaded, Reason::too_many_resources};

  const auto may_be_alive = [this](const OpenBranch& branch) {
    return !is_retired(session_index(branch.session));
  };
  if (has_lost_late_vote(*transaction, may_be_alive)) return abort(xid, *transaction, Reason::vote_missing);

  // Propose the decision, unless enlisted branches must prepare first. In that case the last vote proposes it.
  transaction->involves_saga = involves_saga;
  if (transaction->awaits_votes()) {
    prepare(xid, *transaction);
    return {Verdict::pending};
  }
  return decide(xid, *transaction, now_ms);
}

Response OpenTransactions::decide(const Xid& xid, Transaction& transaction, std::uint64_t now_ms) {
  Decide decide{.timestamp_ms = now_ms, .xid = xid, .branches = {}};
  decide.branches.reserve(transaction.branches.size());
  for (const OpenBranch& branch : transaction.branches) {
    if (branch.state == BranchState::prepared)
      decide.branches.push_back({branch.preparation, branch.resource});
  }

  // Without prepared branches or sagas, there is nothing to replicate. The transaction stays as a tombstone,
  // so that a late vote cannot change the outcome.
  if (decide.branches.empty() && !transaction.involves_saga) {
    transaction.reason = Reason::all_read_only;
    set_state(xid, transaction, State::rolled_back);
    report_outcome(xid, transaction, {Verdict::nothing_to_commit}, transaction.branches);
    return {Verdict::nothing_to_commit};
  }

  // From here on, neither the deadline nor a rollback request may abort the transaction, because the entry
  // may be committed even by a later leader.
  set_state(xid, transaction, State::deciding);
  add_to_index(xid, transaction);
  output_.proposals.push_back(std::move(decide));
  return {Verdict::pending};
}

void OpenTransactions::prepare(const Xid& xid, Transaction& transaction) {
  set_state(xid, transaction, State::preparing);
  for (OpenBranch& branch : transaction.branches) {
    if (branch.state != BranchState::enlisted) continue;
    branch.state = BranchState::preparing;
    if (!branch.votes_late) instruct(Action::prepare, xid, branch);
  }
}

void OpenTransactions::decided(const Xid& xid) {
  Transaction* transaction = table_.find(xid);
  VOW_CHECK(transaction != nullptr && transaction->state == State::deciding,
            "applied a decision for {} that this leader did not propose", to_string(xid));

  set_state(xid, *transaction, State::committing);
  if (PrincipalCounts* principal = counts_of(xid).principal)
    principal->decision_bytes += decisions_.decision_bytes(xid);
  transaction->decided = {xid, event_ms_};

  for (const OpenBranch& branch : transaction->branches) {
    if (branch.state == BranchState::prepared) instruct(Action::commit, xid, branch);
  }
  report_outcome(xid, *transaction, {Verdict::committed, Reason::none, transaction->unfinished()});
  if (transaction->unfinished() == 0) finish_if_done(xid, *transaction);
}

void OpenTransactions::decision_rejected(const Xid& xid, Reason reason) {
  Transaction* transaction = table_.find(xid);
  VOW_CHECK(transaction != nullptr && transaction->state == State::deciding,
            "rejected a decision for {} that this leader did not propose", to_string(xid));

  // Report a mismatch if the xid has a bit: the client has then reused the sequence number of a compacted
  // decision, and the state machine has ignored this one as a duplicate.
  const Reason abort_reason = decisions_.has_bit(xid) ? Reason::preparation_mismatch : reason;
  abort(xid, *transaction, abort_reason);
}

void OpenTransactions::resume(const Decision& decision) {
  if (decision.is_finished() || table_.find(decision.xid) != nullptr) return;

  Transaction& transaction = add(decision.xid, State::committing);
  transaction.decided = {decision.xid, decision.decided_ms};

  // Replace the initial weight, which add() has counted, with that of the branches.
  const std::size_t weight = std::max<std::size_t>((decision.branches.size() + 1) / branches_per_weight, 1);
  increment_counts(decision.xid, State::committing, weight);
  decrement_counts(decision.xid, State::committing, transaction.weight);
  transaction.weight = weight;

  // Individual confirmations are not replicated, so every branch that was not forced is sent commit again.
  for (const DecidedBranch& branch : decision.branches) {
    transaction.branches.push_back({.preparation = branch.preparation,
                                    .resource = decisions_.resources().name(branch.resource_index),
                                    .session = SessionNumber(),
                                    .enlistment = 0,
                                    .state = branch.forced ? BranchState::finished : BranchState::prepared});
    if (!branch.forced) instruct(Action::commit, decision.xid, transaction.branches.back());
  }
  add_to_index(decision.xid, transaction);
  finish_if_done(decision.xid, transaction);
}

Response OpenTransactions::rollback(const Xid& xid, std::uint64_t now_ms, Reason reason) {
  if (const auto known = known_response(xid, std::nullopt)) {
    Transaction* transaction = table_.find(xid);
    if (VOW_INJECTED_BUG(aborts_deciding_by_rollback) && transaction != nullptr &&
        transaction->state == State::deciding) {
      return abort(xid, *transaction, Reason::requested);
    }
    return *known;
  }

  if (Transaction* transaction = table_.find(xid)) return abort(xid, *transaction, reason);
  return add_tombstone(xid, reason, now_ms);
}

Response OpenTransactions::outcome(const Xid& xid, const std::optional<Preparation>& preparation,
                                   CallerRole role, std::uint64_t now_ms) {
  if (const auto known = known_response(xid, preparation)) return *known;

  // Abort an unseen or expired transaction if the caller is involved in it. That caller will roll back its
  // branch on this response, so the transaction must not commit later. A watcher's query has no effect.
  const bool may_decide = role == CallerRole::involved || VOW_INJECTED_BUG(watcher_creates_tombstone);
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr) {
    if (may_decide) return add_tombstone(xid, Reason::outcome_queried, now_ms);
    if (is_expired(xid, now_ms)) return {Verdict::rolled_back, Reason::deadline_exceeded};
    return {Verdict::open};
  }

  if (may_decide && is_expired(xid, now_ms)) return abort(xid, *transaction, Reason::deadline_exceeded);
  return {Verdict::open};
}

Response OpenTransactions::abort(const Xid& xid, Transaction& transaction, Reason reason) {
  // A transaction in deciding may abort only because the state machine has rejected its decision.
  VOW_CHECK(transaction.state == State::open || transaction.state == State::preparing ||
                reason == Reason::step_obsolete || reason == Reason::duplicate_key ||
                reason == Reason::preparation_mismatch || VOW_INJECTED_BUG(aborts_deciding_by_deadline) ||
                VOW_INJECTED_BUG(aborts_deciding_by_rollback),
            "cannot abort {} in state {}", to_string(xid), name(transaction.state));

  // A longer timeout is no remedy for a process that is frozen once it has responded.
  const bool lacks_late_vote = transaction.state == State::preparing &&
                               std::ranges::any_of(transaction.branches, &OpenBranch::awaits_late_vote);
  if (reason == Reason::deadline_exceeded && lacks_late_vote) reason = Reason::vote_missing;

  // Send a rollback to each branch that has work. Nothing is replicated: without a decision, a later leader
  // presumes the abort.
  transaction.reason = reason;
  transaction.decided = {xid, event_ms_};
  for (OpenBranch& branch : transaction.branches) {
    remove_from_index(branch);
    if (branch.has_work()) instruct(Action::rollback, xid, branch);
  }

  // Report the outcome now, because it is final whether or not the branches have confirmed.
  const std::uint32_t unfinished = transaction.unfinished();
  const Response response{Verdict::rolled_back, reason, unfinished};
  if (unfinished > 0) {
    set_state(xid, transaction, State::rolling_back);
    report_outcome(xid, transaction, response);
  } else {
    set_state(xid, transaction, State::rolled_back);
    // A tombstone does not need its branches.
    report_outcome(xid, transaction, response, std::move(transaction.branches));
  }
  return response;
}

void OpenTransactions::confirm(const Xid& xid, const Preparation& preparation, Action action) {
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr) return;

  const bool expected = (transaction->state == State::committing && action == Action::commit) ||
                        (transaction->state == State::rolling_back && action == Action::rollback);
  if (!expected) return;

  for (OpenBranch& branch : transaction->branches) {
    if (branch.preparation != preparation || !branch.has_work()) continue;
    branch.state = BranchState::finished;
    branch.confirmed = {xid, event_ms_};
    remove_from_index(branch);
    finish_if_done(xid, *transaction);
    return;
  }
}

void OpenTransactions::force(const Xid& xid, const BranchName& name) {
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr || !is_in_phase_two(transaction->state)) return;

  for (OpenBranch& branch : transaction->branches) {
    if (branch.preparation.branch != name || !branch.has_work()) continue;
    branch.state = BranchState::finished;
    remove_from_index(branch);
  }
  finish_if_done(xid, *transaction);
}

void OpenTransactions::add_to_index(const Xid& xid, Transaction& transaction) {
  for (OpenBranch& branch : transaction.branches) {
    branch.is_indexed = branch.has_work() && CommitIndex::includes(branch.preparation.branch);
    if (branch.is_indexed) branch.index_handle = commit_index_.add(branch.resource, xid);
  }
}

void OpenTransactions::remove_from_index(OpenBranch& branch) {
  if (!branch.is_indexed) return;
  branch.is_indexed = false;
  commit_index_.remove(branch.resource, std::exchange(branch.index_handle, CommitIndex::Handle()));
}

void OpenTransactions::finish_if_done(const Xid& xid, Transaction& transaction) {
  if (transaction.unfinished() > 0) {
    if (!VOW_INJECTED_BUG(decision_finished_with_branch_open)) return;
    for (OpenBranch& branch : transaction.branches) remove_from_index(branch);
  }

  // Remove a committed transaction. It needs no tombstone, because its replicated decision supplies the
  // outcome.
  if (transaction.state == State::committing) {
    output_.finished.push_back(xid);
    if (PrincipalCounts* principal = counts_of(xid).principal) {
      // The principal stays charged for the decision until it is due to be dropped.
      const std::uint64_t drop_second = (xid.deadline_ms() + decisions_.grace_period_ms()) / 1'000 + 1;
      retained_decisions_[{drop_second, principal}] += decisions_.decision_bytes(xid);
    }
    report_outcome(xid, transaction, {Verdict::committed}, std::move(transaction.branches));
    erase(xid, transaction);
    return;
  }

  // Keep a rolled-back transaction as a tombstone until its deadline. The rollback is recorded nowhere else,
  // so a late vote and commit request could otherwise revive the transaction.
  set_state(xid, transaction, State::rolled_back);
  report_outcome(xid, transaction, {Verdict::rolled_back, transaction.reason},
                 std::move(transaction.branches));

  // Drop the tombstone here if tick() has already processed the deadline, because tick() will not return to
  // it.
  if (xid.deadline_ms() / bucket_ms + 1 <= last_bucket_) erase(xid, transaction);
}

void OpenTransactions::tick(std::uint64_t now_ms) {
  constexpr std::size_t max_weight_per_tick = 20'000;

  // Process the due buckets in order. If the budget runs out within one, the next tick continues there.
  std::size_t processed = 0;
  while (!deadline_buckets_.empty() && processed < max_weight_per_tick) {
    auto& [bucket, due] = *deadline_buckets_.begin();
    if (bucket * bucket_ms > now_ms) break;
    last_bucket_ = std::max(last_bucket_, bucket);

    auto next = due.begin();
    for (; next != due.end() && processed < max_weight_per_tick; ++next) {
      // Compare the deadline again. Entries stay in their bucket when a transaction ends, so the slot may be
      // empty by now, or hold another transaction.
      const auto [xid, transaction] = table_.at(*next);
      const bool is_due = xid != nullptr && (xid->deadline_ms() / bucket_ms + 1 == bucket ||
                                             (bucket == 0 && VOW_INJECTED_BUG(drops_tombstones_early)));
      processed += is_due ? transaction->weight : 1;
      if (is_due) handle_deadline(Xid(*xid), *transaction);
    }

    bucket_entries_ -= static_cast<std::size_t>(next - due.begin());
    due.erase(due.begin(), next);
    if (due.empty()) deadline_buckets_.erase(deadline_buckets_.begin());
  }

  update_watermarks(now_ms);

  // Release the principals' charges for the finished decisions that are due to be dropped.
  while (!retained_decisions_.empty() && retained_decisions_.begin()->first.first <= now_ms / 1'000) {
    const auto dropped = retained_decisions_.extract(retained_decisions_.begin());
    PrincipalCounts* const principal = dropped.key().second;
    principal->decision_bytes -= dropped.mapped();
  }
}

void OpenTransactions::handle_deadline(const Xid& xid, Transaction& transaction) {
  const bool is_undecided =
      transaction.state == State::open || transaction.state == State::preparing ||
      (transaction.state == State::deciding && VOW_INJECTED_BUG(aborts_deciding_by_deadline));
  if (is_undecided) abort(xid, transaction, Reason::deadline_exceeded);

  // Drop the tombstone, because the deadline now rejects a commit. This includes a transaction that was just
  // aborted, if it has no branch to roll back.
  if (transaction.state == State::rolled_back) erase(xid, transaction);
}

void OpenTransactions::instruct(Action action, const Xid& xid, const OpenBranch& branch) {
  output_.instructions.push_back({action, xid, branch.preparation, branch.resource, branch.session});
}

void OpenTransactions::report_outcome(const Xid& xid, const Transaction& transaction,
                                      const Response& response,
                                      std::optional<std::vector<OpenBranch>> finished) {
  const bool is_finished = finished.has_value();
  output_.outcome_events.push_back({xid, response, is_finished,
                                    std::move(finished).value_or(std::vector<OpenBranch>()),
                                    transaction.decided});
}

void OpenTransactions::set_state(const Xid& xid, Transaction& transaction, State to) {
  // Reserve the new resource names while a decision may be in flight, and release them afterwards. Otherwise
  // concurrent commits could each pass the limit on names, and exceed it together.
  if (is_finalizing(to) != is_finalizing(transaction.state)) {
    for (OpenBranch& branch : transaction.branches) {
      if (branch.has_pending_name) {
        std::size_t& references = pending_names_[branch.resource];
        --references;
        if (references == 0) pending_names_.erase(branch.resource);
      }
      branch.has_pending_name = is_finalizing(to) && !decisions_.resources().contains(branch.resource);
      if (branch.has_pending_name) ++pending_names_[branch.resource];
    }
  }

  // Increment first, so that the session's counters are not erased in between.
  increment_counts(xid, to, transaction.weight);
  decrement_counts(xid, transaction.state, transaction.weight);
  transaction.state = to;
}

void OpenTransactions::erase(const Xid& xid, Transaction& transaction) {
  decrement_counts(xid, transaction.state, transaction.weight);
  table_.erase(xid);
}

std::uint32_t Transaction::unfinished() const {
  return static_cast<std::uint32_t>(
      std::count_if(branches.begin(), branches.end(), [](const OpenBranch& b) { return b.has_work(); }));
}

bool Transaction::awaits_votes() const {
  return std::any_of(branches.begin(), branches.end(), [](const OpenBranch& b) { return b.awaits_vote(); });
}

bool Transaction::includes(const Preparation& preparation) const {
  return std::ranges::find(branches, preparation, &OpenBranch::preparation) != branches.end();
}

OpenBranch* Transaction::find(const BranchName& name) {
  const auto found = std::ranges::find_if(
      branches, [&](const OpenBranch& branch) { return branch.preparation.branch == name; });
  return found == branches.end() ? nullptr : &*found;
}

wire::TransactionState shown_state(State state) {
  switch (state) {
    case State::open:
      return wire::TransactionState::open;
    case State::preparing:
      return wire::TransactionState::preparing;
    case State::deciding:
      return wire::TransactionState::deciding;
    case State::committing:
      return wire::TransactionState::committing;
    case State::rolling_back:
      return wire::TransactionState::rolling_back;
    case State::rolled_back:
      return wire::TransactionState::rolled_back;
  }
  return wire::TransactionState::unknown;
}

void OpenTransactions::check_invariants() const {
  std::array<std::size_t, 6> counted{};
  std::unordered_map<std::uint32_t, SessionCounts> sessions;
  std::map<std::string, std::size_t> pending_names;
  std::size_t weight = 0;
  std::size_t indexed = 0;
  table_.for_each([&](const Xid& xid, const Transaction& transaction) {
    // Recompute the counters.
    ++counted[static_cast<std::size_t>(transaction.state)];
    weight += transaction.weight;
    const bool is_tombstone =
        transaction.state == State::rolling_back || transaction.state == State::rolled_back;
    if (xid.deciding_term() == own_term_) {
      SessionCounts& session = sessions[xid.session];
      if (is_tombstone) {
        session.tombstones += transaction.weight;
      } else if (transaction.state == State::committing) {
        session.committing += transaction.weight;
      } else {
        session.undecided += transaction.weight;
      }
    }
    for (const OpenBranch& branch : transaction.branches) {
      if (branch.has_pending_name) ++pending_names[branch.resource];
    }

    const bool may_commit = transaction.state == State::deciding || transaction.state == State::committing;
    for (const OpenBranch& branch : transaction.branches) {
      const bool is_awaited =
          may_commit && branch.has_work() && CommitIndex::includes(branch.preparation.branch);
      VOW_CHECK(branch.is_indexed == is_awaited, "the index of commits does not match {}", to_string(xid));
      if (branch.is_indexed) ++indexed;
    }

    // Check the invariants of the state. A bit does not count as a decision here, because it may belong to
    // another transaction with the same sequence number.
    const bool decided = decisions_.contains(xid);
    switch (transaction.state) {
      case State::open:
      case State::preparing:
      case State::rolling_back:
      case State::rolled_back:
        VOW_CHECK(!decided, "{} is {} on the leader but has a commit decision", to_string(xid),
                  name(transaction.state));
        VOW_CHECK(xid.deciding_term() == own_term_, "{} is {} in term {}", to_string(xid),
                  name(transaction.state), own_term_.value());
        break;
      case State::deciding:
        VOW_CHECK(!transaction.awaits_votes(), "{} is deciding with a vote outstanding", to_string(xid));
        VOW_CHECK(transaction.unfinished() > 0 || transaction.involves_saga,
                  "{} is deciding with nothing to commit", to_string(xid));
        break;
      case State::committing:
        VOW_CHECK(decided, "{} is committing without a decision", to_string(xid));
        VOW_CHECK(transaction.unfinished() > 0, "{} is finished but still in the table", to_string(xid));
        break;
    }
    VOW_CHECK(transaction.state != State::rolled_back || transaction.unfinished() == 0,
              "{} is rolled_back but has unfinished branches", to_string(xid));
  });

  VOW_CHECK(counted == counts_ && weight == total_.undecided + total_.tombstones + total_.committing,
            "state counters do not match the {} transactions", table_.size());
  VOW_CHECK(pending_names == pending_names_, "the {} pending resource names do not match the table",
            pending_names_.size());
  VOW_CHECK(indexed == commit_index_.count_entries(), "the index of commits does not have {} entries",
            indexed);
  VOW_CHECK(sessions == sessions_, "the counters of {} sessions do not match the table", sessions_.size());
}

}  // namespace vow::txn
