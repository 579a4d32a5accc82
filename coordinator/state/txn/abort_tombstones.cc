// What is remembered of transactions that were rolled back, and how its size is limited.
#include <algorithm>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::txn {
namespace {

// Of what a session has.
template <class OfSession>
std::size_t& counter_of(State state, OfSession& session) {
  if (state == State::committing) return session.committing;
  const bool is_mark = state == State::aborting || state == State::aborted;
  return is_mark ? session.marks : session.undecided;
}

}  // namespace

Answer OpenTransactions::mark(const Xid& xid, Reason reason, std::uint64_t now_ms) {
  const Answer answer =
      reason == Reason::only_read ? Answer{Verdict::nothing_to_commit} : Answer{Verdict::rolled_back, reason};
  // After the deadline nothing can commit the transaction, with or without a mark.
  if (is_past(xid, now_ms)) return {Verdict::rolled_back, Reason::past_deadline};
  // Nothing can commit this one either, and that will never change.
  if (xid.timeout_s > options_.timeout_s_max) return {Verdict::rolled_back, Reason::timeout_too_long};
  // The transaction cannot be committed yet, so it need not be remembered. Whoever asks can ask again.
  if (const auto objection = untimely(xid, now_ms)) return *objection;
  const auto session = sessions_.find(xid.session);
  if (session != sessions_.end() && session->second.marks >= share_of(options_.marks_max, marks())) {
    // One number for the session does what another mark would do. It must not end what is yet to begin.
    if (xid.begin_ms > now_ms) return {Verdict::unknown};
    std::uint64_t& through_ms = ended_through_ms_[xid.session];
    if (!VOW_INJECTED_BUG(marks_evicted)) through_ms = std::max(through_ms, xid.begin_ms);
    settle(xid, Transaction(), answer, std::vector<OpenBranch>());
    return answer;
  }
  Transaction& transaction = add(xid, State::aborted);
  transaction.reason = reason;
  if (VOW_INJECTED_BUG(drops_marks_early)) due_[0].push_back(xid);
  settle(xid, transaction, answer, transaction.branches);
  return answer;
}

void OpenTransactions::count_in(const Xid& xid, State state) {
  ++counts_[static_cast<std::size_t>(state)];
  if (xid.decided_in() != own_term_) return;  // of a session of an earlier leader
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
  // For this long a session may have new marks of its own, before it is ended through again.
  constexpr std::uint64_t pause_ms = 1'000;
  const std::size_t max = share_of(options_.marks_max, marks());
  if (marks() > max) {
    for (const auto& [session, of_session] : sessions_) {
      if (of_session.marks <= max) continue;
      std::uint64_t& through_ms = ended_through_ms_[session];
      if (through_ms + pause_ms <= now_ms) through_ms = now_ms;
    }
  }
  // By then, every transaction that such a number covers has passed its deadline.
  const std::uint64_t timeout_ms_max = options_.timeout_s_max * std::uint64_t{1'000};
  std::erase_if(ended_through_ms_, [&](const auto& one) { return one.second + timeout_ms_max < now_ms; });
}

bool OpenTransactions::is_ended_with_session(const Xid& xid) const {
  const auto through = ended_through_ms_.find(xid.session);
  return through != ended_through_ms_.end() && xid.begin_ms <= through->second;
}

void OpenTransactions::look_round(std::uint64_t now_ms, const IsReachable& is_reachable) {
  // How many calls it takes to look through the whole table. That is some seconds.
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
    if (transaction.state != State::aborting) {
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
    case State::aborted:
      return is_past(xid, now_ms) || is_ended_with_session(xid);
    case State::aborting:
      // Whoever fills the room for marks, and does not confirm its rollbacks, is not waited for.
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
