// The leader's in-memory table of transactions: their votes and outstanding phase-two commands. It is created
// empty when the first entry of the term is applied, and is lost with the leadership.
//
//             commit; all listed branches voted            applied               all confirmed
//    open ───────────────────────────────────▶ deciding ──────────────▶ committing ──────────────▶ (removed)
//     │ │                                          ▲
//     │ │ commit; a listed branch is               │ last outstanding vote
//     │ │ enlisted and has not voted               │
//     │ └────────────────────▶ preparing ──────────┘
//     │                            │
//     │ rollback, deadline, refused vote, lost shared branch, or a prepared branch is not listed
//     ▼                            │
//    rolling_back ◀────────────────┴── also from deciding, if the transaction is an obsolete saga step
//     │ all prepared branches confirmed
//     ▼
//    rolled_back ──deadline──▶ (removed; a commit is rejected from the deadline on)
//
//    state         entered by         invariant
//    open          vote(), enlist()   commit was not requested, and nothing is proposed
//    preparing     commit()           the set of branches is fixed; only votes of enlisted branches are awaited
//    deciding      commit(), vote()   exactly one Decide is proposed, with exactly the prepared branches;
//                                     only its rejection by the state machine leads to rolling_back
//    committing    decided()          the decision is applied; each branch is sent commit until it confirms
//    rolling_back  abort()            no effective Decide was or will be proposed in this term
//    rolled_back   confirm()          as rolling_back, and no branch is left to roll back
//
// A branch that votes late (late_votes.cc) is enlisted too, but gets no command until it has voted.
//
// Transactions in rolling_back and rolled_back are abort *tombstones*. They are kept until the last
// confirmation and until is_expired() would reject a commit anyway, and are never evicted. If no process is
// available to confirm, the leader eventually stops waiting (sweep()).
//
// A session that exceeds its share of tombstones gets an *abort watermark*: every transaction that it began
// up to that time and that has no votes is rolled back. This one timestamp replaces its tombstones for as
// long as any of them would have been kept. A client therefore cannot fill the table with rollbacks. Only a
// principal whose tombstones keep growing beyond its share has its new transactions rejected.
//
// A *retired* session has a watermark that never ends, and its open transactions are aborted.
// The leader retires a session soon after it has expired, and a closed one when it forgets its principal.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/containers/slot_map.h"
#include "common/types/verdict.h"
#include "common/types/wire_states.h"
#include "coordinator/state/txn/commit_index.h"
#include "coordinator/state/txn/decisions.h"
#include "coordinator/state/txn/messages.h"

namespace vow::txn {

enum class State : std::uint8_t { open, preparing, deciding, committing, rolling_back, rolled_back };
[[nodiscard]] wire::TransactionState shown_state(State state);
[[nodiscard]] inline std::string_view name(State state) { return name(shown_state(state)); }

struct TransactionLimits {
  // These three limits count weights, and are shared among principals and among sessions (fair_share.h).
  std::size_t max_open = 200'000;          // open, preparing, deciding
  std::size_t max_tombstones = 1'000'000;  // rolling_back, rolled_back
  std::size_t max_undelivered = 500'000;   // committing
  std::size_t max_branches = 256;
  std::size_t max_resources = 65'536;
  std::uint32_t max_timeout_s = 24 * 3600;
  std::uint64_t max_clock_skew_ms = 5'000;  // how far in the future a begin time may be
  // Time after its deadline for which a rollback waits for a process that can execute it.
  std::uint64_t unserved_timeout_ms = 60'000;
};

// A transaction has a weight of 1 for every two branches. The memory of one unit includes their phase-two
// commands.
inline constexpr std::size_t branches_per_weight = 2;
inline constexpr std::size_t weight_bytes = 1'280;
inline constexpr std::size_t rolled_back_weight_bytes = 512;

// The usage of all sessions of one principal in this term. Transactions are counted by weight.
struct PrincipalCounts {
  std::size_t undecided = 0;
  std::size_t tombstones = 0;
  std::size_t committing = 0;
  std::size_t decision_bytes = 0;

  [[nodiscard]] std::size_t bytes() const;
};

// The quotas that the table shares with the rest of the leader.
class SharedQuotas {
 public:
  virtual ~SharedQuotas() = default;
  // Returns the counters of a session's principal, or null. They must outlive the table.
  [[nodiscard]] virtual PrincipalCounts* principal_counts(std::uint32_t session) = 0;
  // Returns whether the state quota admits a transaction of a session, which is one of `sessions`.
  [[nodiscard]] virtual bool admits_transaction(std::uint32_t session, std::size_t session_bytes,
                                                std::size_t sessions) const = 0;
  // Returns whether the state quota is so full that admitted work must not grow further.
  [[nodiscard]] virtual bool is_exhausted() const = 0;
};

// The time of a transaction event, for display. It is stored as an offset from the begin time to save space.
class EventTime {
 public:
  EventTime() = default;
  EventTime(const Xid& xid, std::uint64_t now_ms)
      : offset_ms_(static_cast<std::uint32_t>(
            std::min<std::uint64_t>(now_ms - std::min(now_ms, xid.begin_ms), unknown))) {}
  // Returns 0 if the time is unknown.
  [[nodiscard]] std::uint64_t ms(const Xid& xid) const {
    return offset_ms_ == unknown ? 0 : xid.begin_ms + offset_ms_;
  }

 private:
  static constexpr std::uint32_t unknown = ~std::uint32_t{0};
  std::uint32_t offset_ms_ = unknown;
};

struct OpenBranch {
  enum class BranchState : std::uint8_t {
    enlisted,   // shared by several calls, or votes late; has not voted yet
    preparing,  // enlisted, and the commit waits for its vote
    prepared,
    read_only,
    refused,
    finished,  // has confirmed its commit or rollback
  };
  Preparation preparation;
  std::string resource;
  SessionNumber session;
  std::uint64_t enlistment = 0;
  BranchState state = BranchState::prepared;
  bool votes_late = false;        // was enlisted with its nonce
  bool has_pending_name = false;  // the transaction's decision would add the resource's name
  bool is_indexed = false;        // `index_handle` is valid
  EventTime voted{};
  EventTime confirmed{};
  CommitIndex::Handle index_handle{};

  [[nodiscard]] bool awaits_vote() const {
    return state == BranchState::enlisted || state == BranchState::preparing;
  }
  [[nodiscard]] bool awaits_late_vote() const { return awaits_vote() && votes_late; }
  // Returns whether the branch has work that a command must commit or roll back. A late vote needs no command, because
  // its response tells the service to roll back.
  [[nodiscard]] bool has_work() const {
    return state == BranchState::prepared || (awaits_vote() && !votes_late);
  }
  // Returns whether the branch is shared, and no process is left that could prepare it.
  template <class IsReachable>
  [[nodiscard]] bool is_lost(const IsReachable& is_reachable) const {
    return awaits_vote() && !votes_late && !is_reachable(*this);
  }
};

// Notification that a transaction has an outcome, or that its last branch has finished.
struct OutcomeEvent {
  Xid xid;
  Response response;
  bool finished = false;                  // no further confirmation is expected
  std::vector<OpenBranch> branches = {};  // set only if finished
  EventTime decided{};
};

struct Transaction {
  State state = State::open;
  Reason reason = Reason::none;  // set in rolling_back and rolled_back
  bool involves_saga = false;  // starts sagas or is a saga step, so it needs a decision even without branches
  EventTime decided{};
  std::size_t weight = 1;
  std::vector<OpenBranch> branches;

  void clear() {
    state = State::open;
    reason = Reason::none;
    involves_saga = false;
    decided = {};
    weight = 1;
    branches = std::vector<OpenBranch>();
  }
  // Returns the number of branches that have yet to confirm the outcome.
  [[nodiscard]] std::uint32_t unfinished() const;
  [[nodiscard]] bool includes(const Preparation& preparation) const;
  [[nodiscard]] bool awaits_votes() const;
  // Returns the branch with this name, or null.
  [[nodiscard]] OpenBranch* find(const BranchName& name);
};

class OpenTransactions {
 public:
  OpenTransactions(const TransactionLimits& options, Term own_term, const Decisions& decisions)
      : options_(options), own_term_(own_term), decisions_(decisions) {}

  // Sets the time of subsequent events. It is used only for display.
  void set_event_time(std::uint64_t now_ms) { event_ms_ = now_ms; }

  // These calls respond immediately. commit() returns `pending` while the decision is in flight, and an
  // OutcomeEvent reports the outcome later. `now_ms` comes from the term clock.
  [[nodiscard]] Response vote(const Vote& vote, std::uint64_t now_ms);
  [[nodiscard]] Response enlist(const Enlistment& enlistment, std::uint64_t now_ms);
  [[nodiscard]] Response commit(const Xid& xid, const std::vector<Preparation>& listed, std::uint64_t now_ms,
                                bool involves_saga = false);
  [[nodiscard]] Response rollback(const Xid& xid, std::uint64_t now_ms, Reason reason = Reason::requested);
  // Returns the outcome of a transaction, or of one of its preparations.
  [[nodiscard]] Response outcome(const Xid& xid, const std::optional<Preparation>& preparation,
                                 CallerRole role, std::uint64_t now_ms);
  // Records that a branch has durably committed or rolled back. Ignores duplicate and unknown confirmations.
  void confirm(const Xid& xid, const Preparation& preparation, Action action);
  // Starts phase two after the proposed Decide was applied.
  void decided(const Xid& xid);
  // Rolls back a transaction whose proposed Decide had no effect on the state machine.
  void decision_rejected(const Xid& xid, Reason reason = Reason::step_obsolete);
  // Resumes phase two for an unfinished decision of an earlier term.
  void resume(const Decision& decision);
  // Treats a branch as confirmed after a ForceBranch command was applied.
  void force(const Xid& xid, const BranchName& name);
  // Processes expired deadlines.
  void tick(std::uint64_t now_ms);
  // sweep() scans part of the table on each call for cases that tick() misses: distant deadlines, tombstones
  // covered by an abort watermark, and rollbacks long past their deadline that no process can execute. A
  // process that returns with such a branch queries the outcome, which then needs no tombstone. sweep() also
  // aborts a transaction that has lost a shared branch, or whose commit waits for a late vote that no process can send.
  using IsReachable = std::function<bool(const OpenBranch&)>;
  void sweep(std::uint64_t now_ms, const IsReachable& is_reachable);
  // Records that all sessions of this term up to `last` have been opened.
  void set_last_session(SessionNumber last) { last_session_ = session_index(last); }
  // `quotas` must outlive this object. Without them, the table has no principals and no state quota.
  void set_quotas(SharedQuotas& quotas) { quotas_ = &quotas; }
  // Retires the session with this index. sweep() aborts its open transactions.
  void retire_session(std::uint32_t session);
  [[nodiscard]] bool is_retired(std::uint32_t session) const {
    return session < retired_.size() && retired_[session];
  }

  struct Output {
    std::vector<Decide> proposals;  // to be proposed immediately
    std::vector<Instruction> instructions;
    std::vector<OutcomeEvent> outcome_events;
    std::vector<Xid> finished;  // to be included in a later Finish command
    [[nodiscard]] bool empty() const {
      return proposals.empty() && instructions.empty() && outcome_events.empty() && finished.empty();
    }
  };
  [[nodiscard]] Output take_output() { return std::exchange(output_, {}); }
  [[nodiscard]] bool has_output() const { return !output_.empty(); }

  [[nodiscard]] const Transaction* find(const Xid& xid) const;
  [[nodiscard]] std::size_t count(State state) const { return counts_[static_cast<std::size_t>(state)]; }
  [[nodiscard]] std::size_t undecided() const {
    return count(State::open) + count(State::preparing) + count(State::deciding);
  }
  [[nodiscard]] std::size_t tombstones() const {
    return count(State::rolling_back) + count(State::rolled_back);
  }
  // Returns the weight of all transactions.
  [[nodiscard]] const PrincipalCounts& weights() const { return total_; }
  // Returns the memory of the table, including the commands of its transactions.
  [[nodiscard]] std::size_t bytes() const;
  // Returns whether the transaction began at or before its session's abort watermark. This does not determine
  // the outcome of a transaction that is in the table.
  [[nodiscard]] bool is_below_watermark(const Xid& xid) const;
  [[nodiscard]] std::size_t size() const { return table_.size(); }
  // Listings read the table one page at a time.
  [[nodiscard]] std::size_t page_count() const { return table_.page_count(); }
  template <class Visitor>  // (Xid, Transaction)
  void for_each_in_page(std::size_t page, Visitor visit) const {
    table_.for_each_in_page(page, visit);
  }
  // Has every `xa` branch with work of the transactions in deciding and committing.
  [[nodiscard]] const CommitIndex& commit_index() const { return commit_index_; }
  [[nodiscard]] Term own_term() const { return own_term_; }
  void check_invariants() const;

  // Returns a rejection if the xid cannot exist yet: its begin time is in the future or its session is
  // unknown.
  [[nodiscard]] std::optional<Response> reject_if_not_issued(const Xid& xid, std::uint64_t now_ms) const;

 private:
  struct SessionCounts {
    std::size_t undecided = 0;
    std::size_t tombstones = 0;
    std::size_t committing = 0;
    PrincipalCounts* principal = nullptr;

    bool operator==(const SessionCounts& other) const {
      return undecided == other.undecided && tombstones == other.tombstones && committing == other.committing;
    }
  };
  [[nodiscard]] SessionCounts counts_of(const Xid& xid) const;
  [[nodiscard]] PrincipalCounts* find_principal(std::uint32_t session) const {
    return quotas_ != nullptr ? quotas_->principal_counts(session) : nullptr;
  }
  [[nodiscard]] bool is_exhausted() const { return quotas_ != nullptr && quotas_->is_exhausted(); }
  [[nodiscard]] bool exceeds_share(const PrincipalCounts* principal, std::size_t PrincipalCounts::* kind,
                                   std::size_t max) const;
  [[nodiscard]] bool has_too_many_undecided(const SessionCounts& session) const;
  // Returns a rejection if the open transaction may not have another branch. Otherwise updates its weight.
  [[nodiscard]] std::optional<Response> admit_branch(const Xid& xid, Transaction& transaction);
  [[nodiscard]] bool has_too_many_tombstones(const PrincipalCounts* principal) const;
  // Returns a rejection if a new transaction or resource is invalid or exceeds a limit.
  [[nodiscard]] std::optional<Response> check_admission(const Xid& xid, std::uint64_t now_ms) const;
  [[nodiscard]] std::optional<Response> check_admission(const std::string& resource) const;
  [[nodiscard]] std::size_t max_session_tombstones() const;
  // Returns whether the session must raise its abort watermark instead of adding a tombstone.
  [[nodiscard]] bool needs_watermark(const SessionCounts& session) const;
  // Returns whether the transaction's decision would exceed the limit on resource names.
  [[nodiscard]] bool exceeds_resource_limit(const Transaction& transaction) const;
  // Returns whether a proposed or applied decision includes the work of this enlistment.
  [[nodiscard]] bool is_in_decision(const Enlistment& enlistment) const;
  // Returns the response if it is independent of the caller: the outcome is final or pending, or another node
  // must be queried. Returns nullopt for open and unseen transactions.
  [[nodiscard]] std::optional<Response> known_response(const Xid& xid,
                                                       const std::optional<Preparation>& preparation) const;
  [[nodiscard]] Response response_from_decision(const Xid& xid, const std::optional<Decision>& decision,
                                                const std::optional<Preparation>& preparation) const;
  [[nodiscard]] static bool is_expired(const Xid& xid, std::uint64_t now_ms) {
    return now_ms >= xid.deadline_ms();
  }

  Transaction& add(const Xid& xid, State state);
  void set_state(const Xid& xid, Transaction& transaction, State to);
  void erase(const Xid& xid, Transaction& transaction);
  void increment_counts(const Xid& xid, State state, std::size_t weight);
  void decrement_counts(const Xid& xid, State state, std::size_t weight);
  void handle_deadline(const Xid& xid, Transaction& transaction);
  void update_watermarks(std::uint64_t now_ms);
  void drop_lost_branches(const Xid& xid, Transaction& transaction, const IsReachable& is_reachable);
  [[nodiscard]] bool needs_sweep(const Xid& xid, const Transaction& transaction, std::uint64_t now_ms,
                                 const IsReachable& is_reachable) const;
  Response add_tombstone(const Xid& xid, Reason reason, std::uint64_t now_ms);
  Response update_vote(const Vote& vote, Transaction& transaction, OpenBranch& branch, std::uint64_t now_ms);
  void add_vote(const Vote& vote, Transaction& transaction) const;
  // Returns a rejection if the branch exceeds a limit. Otherwise the caller must add it to `transaction`, which is
  // opened if it is null.
  [[nodiscard]] std::optional<Response> admit_new_branch(const Xid& xid, const std::string& resource,
                                                         Transaction*& transaction, std::uint64_t now_ms);

  // Late votes (late_votes.cc).
  Response enlist_late_vote(const Enlistment& enlistment, std::uint64_t now_ms);
  Response update_late_vote(const Vote& vote, Transaction& transaction, OpenBranch& branch,
                            std::uint64_t now_ms);
  void remove_late_vote(const Vote& vote, Transaction& transaction);
  // Returns the reason why the branches that vote late prevent a commit of `listed`, or `none`.
  [[nodiscard]] static Reason compare_late_votes(const Transaction& transaction,
                                                 const std::vector<Preparation>& listed);
  // Returns whether the commit waits for a vote of a process that has died.
  [[nodiscard]] static bool has_lost_late_vote(const Transaction& transaction,
                                               const IsReachable& is_reachable);

  Response abort(const Xid& xid, Transaction& transaction, Reason reason);
  Response decide(const Xid& xid, Transaction& transaction, std::uint64_t now_ms);
  void prepare(const Xid& xid, Transaction& transaction);
  void instruct(Action action, const Xid& xid, const OpenBranch& branch);
  void add_to_index(const Xid& xid, Transaction& transaction);
  void remove_from_index(OpenBranch& branch);
  void finish_if_done(const Xid& xid, Transaction& transaction);
  void report_outcome(const Xid& xid, const Transaction& transaction, const Response& response,
                      std::optional<std::vector<OpenBranch>> finished = {});

  TransactionLimits options_;
  Term own_term_;
  const Decisions& decisions_;
  std::uint32_t last_session_ = 0;
  std::uint64_t event_ms_ = 0;
  SlotMap<Xid, Transaction> table_;
  CommitIndex commit_index_;
  std::array<std::size_t, 6> counts_{};
  // The new resource names of transactions in preparing or deciding, with the number of their branches.
  std::map<std::string, std::size_t> pending_names_;
  std::unordered_map<std::uint32_t, SessionCounts> sessions_;  // only sessions with a nonzero counter
  std::unordered_map<std::uint32_t, std::uint64_t> abort_watermarks_ms_;  // by session
  PrincipalCounts total_;  // including anonymous sessions and earlier terms
  SharedQuotas* quotas_ = nullptr;
  std::size_t rolled_back_weight_ = 0;
  // The memory of finished decisions by principal and by the second in which they are dropped.
  std::map<std::pair<std::uint64_t, PrincipalCounts*>, std::size_t> retained_decisions_;
  std::vector<bool> retired_;  // by session; at most 32 MiB
  // The slots of transactions by deadline, in buckets of bucket_ms. Each is in the bucket after its deadline
  // and stays there even if it finishes earlier and the slot is reused, so long timeouts are left to sweep().
  static constexpr std::uint64_t bucket_ms = 64;
  static constexpr std::uint32_t max_bucketed_timeout_s = 900;
  std::map<std::uint64_t, std::vector<SlotIndex::Slot>> deadline_buckets_;
  std::size_t bucket_entries_ = 0;
  std::uint64_t last_bucket_ = 0;  // the last bucket processed
  std::size_t sweep_page_ = 0;     // the page that sweep() scanned last
  std::size_t urgent_pages_ = 0;   // still to be scanned for the transactions of a retired session
  Output output_;
};

}  // namespace vow::txn
