// Transaction completion: commit, rollback, deadlines and phase-two confirmations.
#include <algorithm>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "coordinator/state/txn/open_transactions.h"
#include "coordinator/state/txn/resolve.h"

namespace vow::txn {
namespace {

using Standing = OpenBranch::Standing;

// An enlisted branch has no nonce until it votes, so the commit request lists it without one.
bool is_named_by(const OpenBranch& branch, const Preparation& named) {
  if (branch.preparation.branch != named.branch) return false;
  if (branch.enlistment != 0 && named.nonce.is_zero()) return true;
  return branch.preparation.nonce == named.nonce && !branch.awaits_vote();
}

// Checks that every listed preparation exists and that every branch with work is listed.
Reason compare(const Transaction& transaction, const std::vector<Preparation>& named) {
  const auto& branches = transaction.branches;
  if (VOW_INJECTED_BUG(compares_count_not_set)) {
    return named.size() == branches.size() ? Reason::none : Reason::vote_missing;
  }
  for (const Preparation& one : named) {
    const auto is_it = [&](const OpenBranch& branch) { return is_named_by(branch, one); };
    if (std::none_of(branches.begin(), branches.end(), is_it)) return Reason::vote_missing;
  }
  for (const OpenBranch& branch : branches) {
    const auto names_it = [&](const Preparation& one) { return is_named_by(branch, one); };
    if (branch.holds_work() && std::none_of(named.begin(), named.end(), names_it))
      return Reason::vote_not_named;
  }
  return Reason::none;
}

// Returns whether a decision that includes the transaction's branches may be applied soon.
bool is_ending(State state) { return state == State::preparing || state == State::deciding; }

}  // namespace

Answer OpenTransactions::commit(const Xid& xid, std::vector<Preparation> named, std::uint64_t now_ms,
                                bool is_of_saga) {
  if (const auto known = known_of(xid, std::nullopt)) return *known;
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr) {
    if (is_past(xid, now_ms)) return {Verdict::rolled_back, Reason::past_deadline};
    if (const auto objection = this->objection(xid, now_ms)) return *objection;
    if (!named.empty() || !is_of_saga)
      return mark(xid, named.empty() ? Reason::only_read : Reason::vote_missing, now_ms);
    transaction = &add(xid, State::open);
  }
  if (is_past(xid, now_ms)) return abort(xid, *transaction, Reason::past_deadline);

  const Reason difference = compare(*transaction, named);
  if (transaction->state == State::preparing) {
    if (difference != Reason::none) return {Verdict::invalid, Reason::names_differ};
    return {Verdict::pending};
  }
  if (difference != Reason::none) return abort(xid, *transaction, difference);
  if (has_too_many_names(*transaction)) return {Verdict::overloaded, Reason::too_many_resources};
  transaction->is_of_saga = is_of_saga;
  if (transaction->awaits_votes()) {
    prepare(xid, *transaction);
    return {Verdict::pending};
  }
  return decide(xid, *transaction, now_ms);
}

Answer OpenTransactions::decide(const Xid& xid, Transaction& transaction, std::uint64_t now_ms) {
  Decide decide{.stamp_ms = now_ms, .xid = xid, .branches = {}};
  decide.branches.reserve(transaction.branches.size());
  for (const OpenBranch& branch : transaction.branches) {
    if (branch.standing == Standing::prepared)
      decide.branches.push_back({branch.preparation, branch.resource});
  }
  if (decide.branches.empty() && !transaction.is_of_saga) {
    transaction.reason = Reason::only_read;
    move(xid, transaction, State::rolled_back);
    settle(xid, transaction, {Verdict::nothing_to_commit}, transaction.branches);
    return {Verdict::nothing_to_commit};
  }
  move(xid, transaction, State::deciding);
  output_.propose.push_back(std::move(decide));
  return {Verdict::pending};
}

void OpenTransactions::prepare(const Xid& xid, Transaction& transaction) {
  move(xid, transaction, State::preparing);
  for (OpenBranch& branch : transaction.branches) {
    if (branch.standing != Standing::enlisted) continue;
    branch.standing = Standing::preparing;
    instruct(Action::prepare, xid, branch);
  }
}

void OpenTransactions::decided(const Xid& xid) {
  Transaction* transaction = table_.find(xid);
  VOW_CHECK(transaction != nullptr && transaction->state == State::deciding,
            "applied a decision for {} that this leader did not propose", to_string(xid));
  move(xid, *transaction, State::committing);
  transaction->decided = {xid, event_ms_};
  for (const OpenBranch& branch : transaction->branches) {
    if (branch.standing == Standing::prepared) instruct(Action::commit, xid, branch);
  }
  settle(xid, *transaction, {Verdict::committed, Reason::none, transaction->unfinished()});
  if (transaction->unfinished() == 0) finish_if_done(xid, *transaction);
}

void OpenTransactions::refused(const Xid& xid) {
  Transaction* transaction = table_.find(xid);
  VOW_CHECK(transaction != nullptr && transaction->state == State::deciding,
            "rejected a decision for {} that this leader did not propose", to_string(xid));
  abort(xid, *transaction, Reason::step_not_wanted);
}

void OpenTransactions::resume(const Decision& decision) {
  if (decision.is_finished() || table_.find(decision.xid) != nullptr) return;
  Transaction& transaction = add(decision.xid, State::committing);
  transaction.decided = {decision.xid, decision.decided_ms};
  for (const DecidedBranch& branch : decision.branches) {
    transaction.branches.push_back({.preparation = branch.preparation,
                                    .resource = decisions_.resources().name(branch.resource),
                                    .session = SessionNumber(),
                                    .enlistment = 0,
                                    .standing = branch.forced ? Standing::finished : Standing::prepared});
    if (!branch.forced) instruct(Action::commit, decision.xid, transaction.branches.back());
  }
  finish_if_done(decision.xid, transaction);
}

Answer OpenTransactions::rollback(const Xid& xid, std::uint64_t now_ms) {
  if (const auto known = known_of(xid, std::nullopt)) {
    Transaction* transaction = table_.find(xid);
    if (VOW_INJECTED_BUG(aborts_deciding_by_rollback) && transaction != nullptr &&
        transaction->state == State::deciding)
      return abort(xid, *transaction, Reason::asked);
    return *known;
  }
  if (Transaction* transaction = table_.find(xid)) return abort(xid, *transaction, Reason::asked);
  return mark(xid, Reason::asked, now_ms);
}

Answer OpenTransactions::outcome(const Xid& xid, const std::optional<Preparation>& of, Asker asker,
                                 std::uint64_t now_ms) {
  if (const auto known = known_of(xid, of)) return *known;
  const bool settles = asker == Asker::involved || VOW_INJECTED_BUG(watcher_marks);
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr) {
    if (settles) return mark(xid, Reason::outcome_asked, now_ms);
    if (is_past(xid, now_ms)) return {Verdict::rolled_back, Reason::past_deadline};
    return {Verdict::open};
  }
  if (settles && is_past(xid, now_ms)) return abort(xid, *transaction, Reason::past_deadline);
  return {Verdict::open};
}

Answer OpenTransactions::abort(const Xid& xid, Transaction& transaction, Reason reason) {
  VOW_CHECK(transaction.state == State::open || transaction.state == State::preparing ||
                reason == Reason::step_not_wanted || VOW_INJECTED_BUG(aborts_deciding_by_deadline) ||
                VOW_INJECTED_BUG(aborts_deciding_by_rollback),
            "cannot abort {} in state {}", to_string(xid), name(transaction.state));
  transaction.reason = reason;
  transaction.decided = {xid, event_ms_};
  for (const OpenBranch& branch : transaction.branches) {
    if (branch.holds_work()) instruct(Action::rollback, xid, branch);
  }
  const std::uint32_t unfinished = transaction.unfinished();
  move(xid, transaction, unfinished == 0 ? State::rolled_back : State::rolling_back);
  const Answer answer{Verdict::rolled_back, reason, unfinished};
  // A tombstone does not need its branches.
  settle(xid, transaction, answer,
         unfinished == 0 ? std::optional(std::move(transaction.branches)) : std::nullopt);
  return answer;
}

void OpenTransactions::confirm(const Xid& xid, const Preparation& preparation, Action action) {
  Transaction* transaction = table_.find(xid);
  if (transaction == nullptr) return;
  const bool expected = (transaction->state == State::committing && action == Action::commit) ||
                        (transaction->state == State::rolling_back && action == Action::rollback);
  if (!expected) return;
  for (OpenBranch& branch : transaction->branches) {
    if (branch.preparation != preparation || !branch.holds_work()) continue;
    branch.standing = Standing::finished;
    branch.confirmed = {xid, event_ms_};
    return finish_if_done(xid, *transaction);
  }
}

void OpenTransactions::force(const Xid& xid, const BranchName& name) {
  Transaction* transaction = table_.find(xid);
  const bool ending = transaction != nullptr &&
                      (transaction->state == State::committing || transaction->state == State::rolling_back);
  if (!ending) return;
  for (OpenBranch& branch : transaction->branches) {
    if (branch.preparation.branch == name && branch.holds_work()) branch.standing = Standing::finished;
  }
  finish_if_done(xid, *transaction);
}

void OpenTransactions::finish_if_done(const Xid& xid, Transaction& transaction) {
  if (transaction.unfinished() > 0 && !VOW_INJECTED_BUG(decision_forgotten_with_branch_open)) return;
  if (transaction.state == State::committing) {
    output_.finished.push_back(xid);
    settle(xid, transaction, {Verdict::committed}, std::move(transaction.branches));
    return erase(xid, transaction);
  }
  move(xid, transaction, State::rolled_back);
  settle(xid, transaction, {Verdict::rolled_back, transaction.reason}, std::move(transaction.branches));
  // If tick() has already processed the deadline, it will not drop this tombstone.
  if (xid.deadline_ms() / due_step_ms + 1 <= due_through_) erase(xid, transaction);
}

void OpenTransactions::tick(std::uint64_t now_ms) {
  constexpr std::size_t at_once = 20'000;
  std::size_t looked_at = 0;
  while (!due_.empty() && due_.begin()->first * due_step_ms <= now_ms && looked_at < at_once) {
    const auto due = due_.extract(due_.begin());
    due_through_ = std::max(due_through_, due.key());
    looked_at += due.mapped().size();
    for (const Xid& xid : due.mapped()) {
      if (Transaction* transaction = table_.find(xid)) notice_deadline(xid, *transaction);
    }
  }
  bound_marks(now_ms);
}

void OpenTransactions::notice_deadline(const Xid& xid, Transaction& transaction) {
  const bool is_undecided =
      transaction.state == State::open || transaction.state == State::preparing ||
      (transaction.state == State::deciding && VOW_INJECTED_BUG(aborts_deciding_by_deadline));
  if (is_undecided) abort(xid, transaction, Reason::past_deadline);
  if (transaction.state == State::rolled_back) erase(xid, transaction);
}

void OpenTransactions::instruct(Action action, const Xid& xid, const OpenBranch& branch) {
  output_.instruct.push_back({action, xid, branch.preparation, branch.resource, branch.session});
}

void OpenTransactions::settle(const Xid& xid, const Transaction& transaction, const Answer& answer,
                              std::optional<std::vector<OpenBranch>> finished) {
  const bool is_finished = finished.has_value();
  output_.settled.push_back({xid, answer, is_finished,
                             std::move(finished).value_or(std::vector<OpenBranch>()), transaction.decided});
}

void OpenTransactions::move(const Xid& xid, Transaction& transaction, State to) {
  if (is_ending(transaction.state)) branches_ending_ -= transaction.branches.size();
  if (is_ending(to)) branches_ending_ += transaction.branches.size();
  count_in(xid, to);
  count_out(xid, transaction.state);
  transaction.state = to;
}

void OpenTransactions::erase(const Xid& xid, Transaction& transaction) {
  count_out(xid, transaction.state);
  table_.erase(xid);
}

std::uint32_t Transaction::unfinished() const {
  return static_cast<std::uint32_t>(
      std::count_if(branches.begin(), branches.end(), [](const OpenBranch& b) { return b.holds_work(); }));
}

bool Transaction::awaits_votes() const {
  return std::any_of(branches.begin(), branches.end(), [](const OpenBranch& b) { return b.awaits_vote(); });
}

bool Transaction::names(const Preparation& preparation) const {
  return std::any_of(branches.begin(), branches.end(),
                     [&](const OpenBranch& branch) { return branch.preparation == preparation; });
}

std::string_view name(State state) {
  switch (state) {
    case State::open:
      return "open";
    case State::preparing:
      return "preparing";
    case State::deciding:
      return "deciding";
    case State::committing:
      return "committing";
    case State::rolling_back:
      return "rolling_back";
    case State::rolled_back:
      return "rolled_back";
  }
  return "?";
}

std::string_view name(Action action) {
  switch (action) {
    case Action::prepare:
      return "prepare";
    case Action::commit:
      return "commit";
    case Action::rollback:
      return "rollback";
    case Action::do_step:
      return "do_step";
    case Action::undo_step:
      return "undo_step";
  }
  return "?";
}

void OpenTransactions::check_invariants() const {
  std::array<std::size_t, 6> counted{};
  std::unordered_map<std::uint32_t, OfSession> sessions;
  std::size_t branches_ending = 0;
  table_.for_each([&](const Xid& xid, const Transaction& transaction) {
    ++counted[static_cast<std::size_t>(transaction.state)];
    const bool is_mark = transaction.state == State::rolling_back || transaction.state == State::rolled_back;
    if (xid.decided_in() == own_term_) {
      OfSession& session = sessions[xid.session];
      const bool is_committing = transaction.state == State::committing;
      ++(is_mark ? session.marks : is_committing ? session.committing : session.undecided);
    }
    if (is_ending(transaction.state)) branches_ending += transaction.branches.size();
    const bool decided = decisions_.find(xid) != nullptr || decisions_.has_bit(xid);
    switch (transaction.state) {
      case State::open:
      case State::preparing:
      case State::rolling_back:
      case State::rolled_back:
        VOW_CHECK(!decided, "{} is {} on the leader but has a commit decision", to_string(xid),
                  name(transaction.state));
        VOW_CHECK(xid.decided_in() == own_term_, "{} is {} in term {}", to_string(xid),
                  name(transaction.state), own_term_.value());
        break;
      case State::deciding:
        VOW_CHECK(!transaction.awaits_votes(), "{} is deciding with a vote outstanding", to_string(xid));
        VOW_CHECK(transaction.unfinished() > 0 || transaction.is_of_saga,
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
  VOW_CHECK(counted == counts_, "state counters do not match the {} transactions", table_.size());
  VOW_CHECK(branches_ending == branches_ending_,
            "{} branches are preparing or deciding, but the counter is {}", branches_ending,
            branches_ending_);
  VOW_CHECK(sessions == sessions_, "the counters of {} sessions do not match the table", sessions_.size());
}

}  // namespace vow::txn
