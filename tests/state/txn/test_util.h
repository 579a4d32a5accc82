// Test data and a single-leader fixture for the transaction tests.
#pragma once

#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "coordinator/state/txn/decisions.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::txn {

inline void PrintTo(const Response& response, std::ostream* out) {
  *out << name(response.verdict) << '(' << name(response.reason) << ", " << response.unfinished
       << " unfinished)";
}
inline void PrintTo(const Preparation& preparation, std::ostream* out) {
  *out << preparation.branch.view() << ':' << preparation.nonce.value();
}

namespace test {

inline constexpr std::uint64_t hour_ms = 3'600'000;
inline constexpr std::uint32_t cluster_id = 7;
inline constexpr std::uint32_t incarnation = 3;
inline constexpr std::uint32_t epoch = 11;
inline constexpr std::uint32_t term = 5;
inline constexpr std::uint64_t begin_ms = 1'700'000'000'000;
inline constexpr std::uint32_t timeout_s = 30;
inline constexpr std::uint64_t deadline_ms = begin_ms + std::uint64_t{timeout_s} * 1000;
// A time by which the deadline's bucket has certainly been processed.
inline constexpr std::uint64_t after_deadline_ms = deadline_ms + 1'000;

inline Xid make_xid(std::uint32_t sequence = 1, std::uint32_t xid_term = term) {
  return {.cluster_id = cluster_id,
          .epoch = epoch,
          .term = xid_term,
          .timeout_s = timeout_s,
          .begin_ms = begin_ms,
          .session = 1,
          .sequence = sequence};
}

inline BranchName branch(std::string_view name) { return *BranchName::parse(name); }
inline Preparation prep(std::string_view name, std::uint64_t nonce = 1) {
  return {branch(name), Nonce(nonce)};
}

inline Decide make_decide(const Xid& xid, const std::vector<Preparation>& preparations,
                          std::uint64_t timestamp_ms = begin_ms) {
  Decide decide{.timestamp_ms = timestamp_ms, .xid = xid, .branches = {}};
  for (const Preparation& preparation : preparations) decide.branches.push_back({preparation, "stock"});
  return decide;
}

// The leader of `term`, with its replicated state.
struct Leader {
  explicit Leader(const TransactionLimits& options = {}) : table(options, Term(term), decisions) {
    decisions.bootstrap(cluster_id, incarnation);
    // Every term that a test uses has the epoch of make_xid().
    for (Term t(1); t <= Term(term); t = t.next()) decisions.begin_epoch({.term = t, .epoch = epoch}, t);
    table.set_last_session(session_number(Term(term), 9));
  }
  Leader(const Leader&) = delete;
  ~Leader() {
    table.check_invariants();
    decisions.check_invariants();
  }

  Response vote(const Preparation& preparation, VoteKind vote_kind = VoteKind::prepared) {
    return table.vote(make_vote(preparation, vote_kind), now_ms);
  }
  Response vote_as_enlisted(const Preparation& preparation, std::uint64_t enlistment,
                            VoteKind vote_kind = VoteKind::prepared) {
    Vote vote = make_vote(preparation, vote_kind);
    vote.enlistment = enlistment;
    return table.vote(vote, now_ms);
  }
  Response enlist(std::string_view name, std::uint64_t enlistment) {
    return table.enlist({xid, branch(name), "stock", SessionNumber(2), enlistment}, now_ms);
  }
  Response commit(const std::vector<Preparation>& listed) { return table.commit(xid, listed, now_ms); }
  Response rollback() { return table.rollback(xid, now_ms); }
  Response outcome() { return table.outcome(xid, std::nullopt, CallerRole::involved, now_ms); }
  Response outcome(const Preparation& preparation) {
    return table.outcome(xid, preparation, CallerRole::involved, now_ms);
  }
  Response watch() { return table.outcome(xid, std::nullopt, CallerRole::watcher, now_ms); }
  Response watch(const Preparation& preparation) {
    return table.outcome(xid, preparation, CallerRole::watcher, now_ms);
  }
  void confirm(const Preparation& preparation, Action action) { table.confirm(xid, preparation, action); }
  void advance_to(std::uint64_t ms) {
    now_ms = ms;
    table.tick(now_ms);
  }

  // Returns the state of `xid` in the table, or "unseen".
  std::string state() const {
    const Transaction* transaction = table.find(xid);
    return transaction == nullptr ? "unseen" : std::string(name(transaction->state));
  }
  OpenTransactions::Output output() { return table.take_output(); }
  // Applies the proposed decisions.
  void apply_proposals() {
    for (const Decide& decide : table.take_output().proposals) {
      VOW_CHECK(decisions.decide(decide, Term(term)) == Decisions::DecideResult::applied,
                "duplicate decision");
      table.decided(decide.xid);
    }
  }
  // Votes for the preparations, commits and applies the decision.
  void decide(const std::vector<Preparation>& preparations) {
    for (const Preparation& preparation : preparations) (void)vote(preparation);
    (void)commit(preparations);
    apply_proposals();
  }

  Vote make_vote(const Preparation& preparation, VoteKind vote_kind) const {
    return {.xid = xid,
            .preparation = preparation,
            .resource = "stock",
            .vote_kind = vote_kind,
            .session = SessionNumber(2),
            .enlistment = 0};
  }

  Xid xid = make_xid();
  std::uint64_t now_ms = begin_ms + 10;
  Decisions decisions;
  OpenTransactions table;
};

inline Response rolled_back(Reason reason, std::uint32_t unfinished = 0) {
  return {Verdict::rolled_back, reason, unfinished};
}
inline Response invalid(Reason reason) { return {Verdict::invalid, reason}; }
inline Response committed(std::uint32_t unfinished = 0) {
  return {Verdict::committed, Reason::none, unfinished};
}
inline constexpr Response accepted{Verdict::accepted};
inline constexpr Response pending{Verdict::pending};
inline constexpr Response open{Verdict::open};
constexpr Response overloaded(Reason reason) { return {Verdict::overloaded, reason}; }
inline constexpr Response nothing_to_commit{Verdict::nothing_to_commit};

}  // namespace test
}  // namespace vow::txn
