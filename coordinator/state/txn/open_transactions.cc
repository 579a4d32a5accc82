// The leader's table of transactions: votes, enlistments, admission limits and abort tombstones.
#include "coordinator/state/txn/open_transactions.h"

#include <algorithm>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "coordinator/state/txn/resolve.h"

namespace vow::txn {
namespace {

using Standing = OpenBranch::Standing;

Standing standing_after(Ballot ballot) {
  switch (ballot) {
    case Ballot::prepared:
      return Standing::prepared;
    case Ballot::read_only:
      return Standing::read_only;
    case Ballot::refused:
      return Standing::refused;
  }
  return Standing::refused;
}

OpenBranch* find_branch(Transaction& transaction, const BranchName& name) {
  for (OpenBranch& branch : transaction.branches) {
    if (branch.preparation.branch == name) return &branch;
  }
  return nullptr;
}

// Returns the session's counter for transactions in this state.
template <class OfSession>
std::size_t& counter_of(State state, OfSession& session) {
  if (state == State::committing) return session.committing;
  const bool is_mark = state == State::rolling_back || state == State::rolled_back;
  return is_mark ? session.marks : session.undecided;
}

}  // namespace

Answer OpenTransactions::vote(const Vote& vote, std::uint64_t now_ms) {
  const std::optional<Preparation> of = vote.preparation;
  if (const auto known = known_of(vote.xid, of)) {
    // A read-only branch takes no part in phase two, so its vote is valid whatever the decision.
    const Transaction* transaction = table_.find(vote.xid);
    const bool deciding = transaction != nullptr && transaction->state == State::deciding;
    if (deciding && vote.ballot == Ballot::read_only && transaction->names(vote.preparation))
      return {Verdict::taken};
    return *known;
  }
  if (is_past(vote.xid, now_ms)) {
    if (Transaction* transaction = table_.find(vote.xid)) {
      return abort(vote.xid, *transaction, Reason::past_deadline);
    }
    return {Verdict::rolled_back, Reason::past_deadline};
  }

  Transaction* transaction = table_.find(vote.xid);
  if (transaction != nullptr) {
    if (OpenBranch* branch = find_branch(*transaction, vote.preparation.branch)) {
      return vote_again(vote, *transaction, *branch, now_ms);
    }
    // The set of branches is already fixed, so this branch can never commit.
    if (transaction->state == State::preparing) return {Verdict::rolled_back, Reason::voted_after_commit};
  }
  if (vote.ballot == Ballot::refused) {
    if (transaction == nullptr) return mark(vote.xid, Reason::vote_refused, now_ms);
    if (transaction->branches.size() < options_.branches_max) vote_first(vote, *transaction);
    return abort(vote.xid, *transaction, Reason::vote_refused);
  }
  if (vote.enlistment != 0) return {Verdict::invalid, Reason::not_enlisted};
  if (const auto objection = this->objection(vote.resource)) return *objection;
  if (transaction == nullptr) {
    if (const auto objection = this->objection(vote.xid, now_ms)) return *objection;
    transaction = &add(vote.xid, State::open);
  }
  if (transaction->branches.size() >= options_.branches_max)
    return {Verdict::invalid, Reason::too_many_branches};
  vote_first(vote, *transaction);
  return {Verdict::taken};
}

void OpenTransactions::vote_first(const Vote& vote, Transaction& transaction) const {
  transaction.branches.push_back({.preparation = vote.preparation,
                                  .resource = vote.resource,
                                  .session = vote.session,
                                  .enlistment = 0,
                                  .standing = standing_after(vote.ballot),
                                  .voted = {vote.xid, event_ms_}});
}

Answer OpenTransactions::vote_again(const Vote& vote, Transaction& transaction, OpenBranch& branch,
                                    std::uint64_t now_ms) {
  if (branch.enlistment != vote.enlistment) return abort(vote.xid, transaction, Reason::enlistment_differs);
  if (!branch.awaits_vote()) {
    const bool repeated = branch.standing == standing_after(vote.ballot) &&
                          (branch.preparation == vote.preparation || VOW_INJECTED_BUG(nonce_ignored));
    if (repeated) return {Verdict::taken};
    return abort(vote.xid, transaction, Reason::vote_differs);
  }
  branch.preparation = vote.preparation;
  branch.session = vote.session;
  branch.standing = standing_after(vote.ballot);
  branch.voted = {vote.xid, event_ms_};
  if (vote.ballot == Ballot::refused) return abort(vote.xid, transaction, Reason::vote_refused);
  const bool complete = !transaction.awaits_votes();
  if (transaction.state == State::preparing && complete) {
    decide(vote.xid, transaction, now_ms);
  }
  return {Verdict::taken};
}

Answer OpenTransactions::enlist(const Enlistment& enlistment, std::uint64_t now_ms) {
  Transaction* transaction = table_.find(enlistment.xid);
  if (const auto known = known_of(enlistment.xid, std::nullopt)) {
    const bool fixed = known->verdict == Verdict::pending || known->verdict == Verdict::committed;
    if (!fixed) return *known;
    const bool only_bit = known->verdict == Verdict::committed && decisions_.find(enlistment.xid) == nullptr;
    if (only_bit) return {Verdict::forgotten, Reason::only_bit_left};
    // Work under another enlistment or branch name is not in the decision, and never will be.
    return is_settled_with(enlistment) ? Answer{Verdict::taken}
                                       : Answer{Verdict::rolled_back, Reason::voted_after_commit};
  }
  if (is_past(enlistment.xid, now_ms)) {
    if (transaction != nullptr) return abort(enlistment.xid, *transaction, Reason::past_deadline);
    return {Verdict::rolled_back, Reason::past_deadline};
  }
  if (enlistment.enlistment == 0) return {Verdict::invalid, Reason::not_enlisted};
  if (transaction != nullptr) {
    if (const OpenBranch* branch = find_branch(*transaction, enlistment.branch)) {
      if (branch->enlistment == enlistment.enlistment) return {Verdict::taken};
      return abort(enlistment.xid, *transaction, Reason::enlistment_differs);
    }
    if (transaction->state == State::preparing) return {Verdict::rolled_back, Reason::voted_after_commit};
  }
  if (const auto objection = this->objection(enlistment.resource)) return *objection;
  if (transaction == nullptr) {
    if (const auto objection = this->objection(enlistment.xid, now_ms)) return *objection;
    transaction = &add(enlistment.xid, State::open);
  }
  if (transaction->branches.size() >= options_.branches_max) {
    return {Verdict::invalid, Reason::too_many_branches};
  }
  transaction->branches.push_back({.preparation = {enlistment.branch, Nonce()},
                                   .resource = enlistment.resource,
                                   .session = enlistment.session,
                                   .enlistment = enlistment.enlistment,
                                   .standing = Standing::enlisted});
  return {Verdict::taken};
}

bool OpenTransactions::is_settled_with(const Enlistment& enlistment) const {
  if (enlistment.xid.decided_in() == own_term_) {
    if (const Transaction* transaction = table_.find(enlistment.xid)) {
      return std::any_of(transaction->branches.begin(), transaction->branches.end(),
                         [&](const OpenBranch& branch) {
                           return branch.preparation.branch == enlistment.branch &&
                                  branch.enlistment == enlistment.enlistment;
                         });
    }
  }
  // An applied decision does not record enlistment numbers.
  const Decision* decision = decisions_.find(enlistment.xid);
  return decision != nullptr &&
         std::any_of(decision->branches.begin(), decision->branches.end(), [&](const DecidedBranch& branch) {
           return branch.preparation.branch == enlistment.branch;
         });
}

std::optional<Answer> OpenTransactions::untimely(const Xid& xid, std::uint64_t now_ms) const {
  if (xid.begin_ms > now_ms + options_.ahead_ms_max) return Answer{Verdict::invalid, Reason::from_the_future};
  if (xid.session == 0 || xid.session > last_session_) {
    return Answer{Verdict::invalid, Reason::session_unknown};
  }
  return std::nullopt;
}

std::size_t OpenTransactions::share_of(std::size_t max, std::size_t used) const {
  return std::max(max - std::min(max, used), max / (std::max<std::size_t>(sessions_.size(), 1) + 1));
}

std::optional<Answer> OpenTransactions::objection(const Xid& xid, std::uint64_t now_ms) const {
  if (xid.timeout_s > options_.timeout_s_max) return Answer{Verdict::invalid, Reason::timeout_too_long};
  if (const auto untimely = this->untimely(xid, now_ms)) return untimely;
  const auto session = sessions_.find(xid.session);
  const OfSession own = session == sessions_.end() ? OfSession() : session->second;
  if (own.undecided >= share_of(options_.open_max, undecided()))
    return Answer{Verdict::overloaded, Reason::too_many_open};
  if (decisions_.size_of_session(xid) >= share_of(options_.decisions_max, decisions_.size()))
    return Answer{Verdict::overloaded, Reason::too_many_decisions};
  if (own.committing >= share_of(options_.undelivered_max, count(State::committing)))
    return Answer{Verdict::overloaded, Reason::too_many_undelivered};
  return std::nullopt;
}

std::optional<Answer> OpenTransactions::objection(const std::string& resource) const {
  const ResourceNames& names = decisions_.resources();
  if (names.size() >= options_.resources_max && !names.knows(resource))
    return Answer{Verdict::overloaded, Reason::too_many_resources};
  return std::nullopt;
}

// Branches of in-flight decisions are counted as if each had a new name. The overestimate matters only near
// the limit.
bool OpenTransactions::has_too_many_names(const Transaction& transaction) const {
  const ResourceNames& names = decisions_.resources();
  if (names.size() + branches_ending_ + transaction.branches.size() <= options_.resources_max) return false;
  return std::any_of(transaction.branches.begin(), transaction.branches.end(),
                     [&](const OpenBranch& branch) { return !names.knows(branch.resource); });
}

std::optional<Answer> OpenTransactions::known_of(const Xid& xid, const std::optional<Preparation>& of) const {
  const Resolution resolution = resolve(xid, decisions_, own_term_, this);
  switch (resolution.known) {
    case Known::not_ours:
      return Answer{Verdict::not_ours};
    case Known::forgotten:
      return Answer{Verdict::forgotten};
    case Known::ask_leader:
      return Answer{Verdict::ask_leader};
    case Known::rolled_back:
      return Answer{Verdict::rolled_back, Reason::earlier_term};
    case Known::committed:
      return of_decision(xid, resolution.decision, of);
    case Known::deciding:
      if (of && !table_.find(xid)->names(*of))
        return Answer{Verdict::rolled_back, Reason::another_preparation};
      return Answer{Verdict::pending};
    case Known::aborting: {
      const Transaction& transaction = *table_.find(xid);
      const bool only_read = transaction.reason == Reason::only_read && (!of || transaction.names(*of));
      if (only_read) return Answer{Verdict::nothing_to_commit};
      return Answer{Verdict::rolled_back, transaction.reason, transaction.unfinished()};
    }
    case Known::ended_with_session:
      return Answer{Verdict::rolled_back, Reason::too_many_rolled_back};
    case Known::open:
    case Known::unseen:
      return std::nullopt;
  }
  return std::nullopt;
}

Answer OpenTransactions::of_decision(const Xid& xid, const Decision* decision,
                                     const std::optional<Preparation>& of) const {
  // The bit shows that the transaction committed, but not with which preparations.
  if (decision == nullptr) {
    return of ? Answer{Verdict::forgotten, Reason::only_bit_left} : Answer{Verdict::committed};
  }
  if (of && !decision->names(*of) && !VOW_INJECTED_BUG(nonce_ignored)) {
    return {Verdict::rolled_back, Reason::another_preparation};
  }
  const Transaction* transaction = table_.find(xid);
  return {Verdict::committed, Reason::none, transaction == nullptr ? 0 : transaction->unfinished()};
}

const Transaction* OpenTransactions::find(const Xid& xid) const { return table_.find(xid); }

Transaction& OpenTransactions::add(const Xid& xid, State state) {
  Transaction& transaction = table_[xid];
  transaction.state = state;
  count_in(xid, state);
  if (state != State::committing && xid.timeout_s <= due_timeout_s_max)
    due_[xid.deadline_ms() / due_step_ms + 1].push_back(xid);
  return transaction;
}

Answer OpenTransactions::mark(const Xid& xid, Reason reason, std::uint64_t now_ms) {
  const Answer answer =
      reason == Reason::only_read ? Answer{Verdict::nothing_to_commit} : Answer{Verdict::rolled_back, reason};
  // An expired transaction cannot commit, so it needs no tombstone.
  if (is_past(xid, now_ms)) return {Verdict::rolled_back, Reason::past_deadline};
  // Neither can a transaction whose timeout exceeds the limit.
  if (xid.timeout_s > options_.timeout_s_max) return {Verdict::rolled_back, Reason::timeout_too_long};
  // The transaction cannot commit yet, so it is rejected without an outcome. The caller may retry.
  if (const auto objection = untimely(xid, now_ms)) return *objection;
  const auto session = sessions_.find(xid.session);
  if (session != sessions_.end() && session->second.marks >= share_of(options_.marks_max, marks())) {
    // Raise the session's watermark instead. It must not cover transactions that have yet to begin.
    if (xid.begin_ms > now_ms) return {Verdict::unknown};
    std::uint64_t& through_ms = ended_through_ms_[xid.session];
    if (!VOW_INJECTED_BUG(marks_evicted)) through_ms = std::max(through_ms, xid.begin_ms);
    settle(xid, Transaction(), answer, std::vector<OpenBranch>());
    return answer;
  }
  Transaction& transaction = add(xid, State::rolled_back);
  transaction.reason = reason;
  if (VOW_INJECTED_BUG(drops_marks_early)) due_[0].push_back(xid);
  settle(xid, transaction, answer, transaction.branches);
  return answer;
}

void OpenTransactions::count_in(const Xid& xid, State state) {
  ++counts_[static_cast<std::size_t>(state)];
  if (xid.decided_in() != own_term_) return;  // the session belongs to an earlier term
  ++counter_of(state, sessions_[xid.session]);
}

void OpenTransactions::count_out(const Xid& xid, State state) {
  --counts_[static_cast<std::size_t>(state)];
  if (xid.decided_in() != own_term_) return;
  const auto session = sessions_.find(xid.session);
  --counter_of(state, session->second);
  if (session->second == OfSession()) sessions_.erase(session);
}

void OpenTransactions::bound_marks(std::uint64_t now_ms) {
  // Minimum interval between increases of a session's watermark. The session may add tombstones meanwhile.
  constexpr std::uint64_t pause_ms = 1'000;
  const std::size_t max = share_of(options_.marks_max, marks());
  if (marks() > max) {
    for (const auto& [session, of_session] : sessions_) {
      if (of_session.marks <= max) continue;
      std::uint64_t& through_ms = ended_through_ms_[session];
      if (through_ms + pause_ms <= now_ms) through_ms = now_ms;
    }
  }
  // A watermark can be dropped once every transaction that it covers has expired.
  const std::uint64_t timeout_ms_max = options_.timeout_s_max * std::uint64_t{1'000};
  std::erase_if(ended_through_ms_, [&](const auto& one) { return one.second + timeout_ms_max < now_ms; });
}

bool OpenTransactions::is_ended_with_session(const Xid& xid) const {
  const auto through = ended_through_ms_.find(xid.session);
  return through != ended_through_ms_.end() && xid.begin_ms <= through->second;
}

void OpenTransactions::look_round(std::uint64_t now_ms, const IsReachable& is_reachable) {
  // Number of calls per full scan of the table, which takes a few seconds.
  constexpr std::size_t calls = 64;
  if (table_.size() == 0) return;
  std::vector<Xid> due;
  for (std::size_t n = table_.parts() / calls + 1; n > 0; --n) {
    next_part_ = (next_part_ + 1) % table_.parts();
    table_.for_each_in(next_part_, [&](const Xid& xid, const Transaction& transaction) {
      if (is_due(xid, transaction, now_ms, is_reachable)) due.push_back(xid);
    });
  }
  for (const Xid& xid : due) {
    Transaction& transaction = *table_.find(xid);
    if (transaction.state != State::rolling_back) {
      notice_deadline(xid, transaction);
      continue;
    }
    const Answer answer{Verdict::rolled_back, transaction.reason, transaction.unfinished()};
    settle(xid, transaction, answer, std::move(transaction.branches));
    erase(xid, transaction);
  }
}

bool OpenTransactions::is_due(const Xid& xid, const Transaction& transaction, std::uint64_t now_ms,
                              const IsReachable& is_reachable) const {
  const auto is_served = [&] {
    return std::any_of(transaction.branches.begin(), transaction.branches.end(),
                       [&](const OpenBranch& branch) { return branch.holds_work() && is_reachable(branch); });
  };
  switch (transaction.state) {
    case State::open:
    case State::preparing:
      return is_past(xid, now_ms);
    case State::rolled_back:
      return is_past(xid, now_ms) || is_ended_with_session(xid);
    case State::rolling_back:
      // Stop waiting early for a session that exceeds its tombstone quota and does not confirm its rollbacks.
      if (is_ended_with_session(xid))
        return now_ms >= xid.begin_ms + options_.unserved_ms_max || !is_served();
      return now_ms >= xid.deadline_ms() + options_.unserved_ms_max && !is_served();
    case State::deciding:
    case State::committing:
      return false;
  }
  return false;
}

}  // namespace vow::txn
