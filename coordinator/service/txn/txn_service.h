// Runs two-phase commit on the leader. It passes requests to the pure table of open transactions (state/txn),
// executes the table's output, and completes waiting calls.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/txn/commit_admission.h"
#include "coordinator/service/txn/later_terms.h"
#include "coordinator/service/txn/outcome_waiters.h"
#include "coordinator/service/types/duration_histogram.h"
#include "coordinator/service/types/interfaces.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

struct TxnServiceOptions {
  txn::TransactionLimits open;
  std::uint32_t default_timeout_s = 60;
  // Finished decisions are recorded in batches, which are flushed at this size or after this delay.
  std::size_t finish_batch_size = 1'000;
  std::uint64_t finish_batch_delay_ms = 1'000;
  // Memory limit for the commit bitmap of compacted decisions, above which the horizon advances.
  std::size_t committed_bits_bytes = 64u << 20;
  // Number of decisions that a new leader scans in one loop iteration for those to resume.
  std::size_t resume_batch_size = 4'096;
  // Maximum total size of the running sagas.
  std::size_t max_saga_bytes = 1u << 30;
  // Maximum total size of the idempotency keys and their results. Keys beyond a quarter of it expire early.
  std::size_t max_key_bytes = 1u << 30;
};

// The service for native transactions, behind TxnRouter. Only is_open() accepts a registered xid.
class TxnService {
 public:
  // `leader` must outlive this object.
  TxnService(const TxnServiceOptions& options, LeaderContext& leader);

  [[nodiscard]] Result<BeginResponse, Error> begin(std::uint32_t timeout_s,
                                                   const std::string& principal = {});
  [[nodiscard]] txn::Response enlist(const txn::Enlistment& enlistment);
  [[nodiscard]] txn::Response vote(const txn::Vote& vote);
  void commit(CommitRequest commit, OutcomeCallback done);
  void rollback(RollbackRequest rollback, OutcomeCallback done);
  [[nodiscard]] txn::Response outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                                      txn::CallerRole role);
  void force_branch(const wire::ForceBranchRequest& request, Callback<void> done);

  // Returns the outcome for an observer. Unlike a participant's query, this never causes a rollback.
  [[nodiscard]] txn::Response peek_outcome(const txn::Xid& xid);
  // Returns true if the transaction is native, began in this term and can still commit.
  [[nodiscard]] bool is_open(const txn::Xid& xid);
  // Returns true if a branch may still have to commit, given that another branch has committed.
  [[nodiscard]] bool awaits_commit(const txn::Xid& xid) const;

  // Returns the error with which a branch of the transaction has refused, or null.
  [[nodiscard]] std::shared_ptr<const txn::Refusal> find_refusal(const txn::Xid& xid) const;
  // Returns the labels of an unfinished or recently finished transaction, as far as this leader has received
  // them.
  [[nodiscard]] const Labels& labels(const txn::Xid& xid) const;
  // Adds to each branch's command the trace context of the commit or rollback request, if this leader
  // received one.
  void attach_traces(std::vector<Command>& commands) const;

  // Sets the callback for when a transaction has committed or rolled back, and all of its known branches have
  // finished.
  void on_finished(std::function<void(const txn::Xid&)> callback) { on_finished_ = std::move(callback); }
  void update_time() { table_.set_event_time(leader_.clock_ms()); }
  // Records that xids of this session may exist from now on. `session` is a local number.
  void on_session_opened(txn::SessionNumber session);
  void retire_session(std::uint32_t session) { table_.retire_session(session); }
  void on_decided(const txn::Decide& decide);
  // Handles a decision that the state machine rejected or ignored.
  void on_decision_rejected(const machine::Decide& decide);
  void on_forced(const txn::ForceBranch& force);
  void on_confirmed(const Delivery::Confirmed& event);

  // Notes that the client has closed the session, which it also does in order to replace it.
  void on_session_closed(txn::SessionNumber session);

  // Work that the leader drives in each iteration or tick.
  void tick();
  // Scans a batch of the decisions of earlier terms and resumes the unfinished ones.
  void resume_batch();
  [[nodiscard]] bool is_resuming() const { return resume_slot_ < leader_.machine.decisions().slots(); }
  void end_overdue_waits() { waiters_.end_overdue(); }
  [[nodiscard]] bool has_overdue_waits() const { return waiters_.has_overdue(); }
  // Executes the table's output. Returns the transactions that all participants have now committed.
  std::vector<txn::Xid> process_output();
  [[nodiscard]] bool has_output() const { return table_.has_output(); }
  void shutdown();

  [[nodiscard]] const TxnServiceOptions& options() const { return options_; }
  [[nodiscard]] const txn::OpenTransactions& open() const { return table_; }
  [[nodiscard]] LaterTerms& later_terms() { return later_terms_; }
  struct Counters {
    std::uint64_t committed = 0;
    std::uint64_t rolled_back = 0;
    std::uint64_t unserved = 0;  // rollbacks with a branch that no participant served
    std::uint64_t all_read_only = 0;
    std::uint64_t finished = 0;
    std::uint64_t resumed = 0;
    std::uint64_t votes = 0;
    std::uint64_t not_visible = 0;  // waits for a commit that have ended before its branches
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] const DurationHistogram& decision_latency() const { return decision_latency_; }
  [[nodiscard]] std::size_t waiter_count() const { return waiters_.size(); }
  void check_invariants() const { table_.check_invariants(); }

 private:
  // Optional data from a commit or rollback request.
  struct RequestDetails {
    std::string name{};
    std::string reason{};
    std::vector<sagas::Definition> sagas{};
    std::optional<sagas::TransactionalStep> step{};
    Labels labels{};
    std::string traceparent{};
    Charge sagas_charge{};   // for `sagas` and `step`, until the decision is applied
    Charge labels_charge{};  // for `labels` and `traceparent`

    // Returns whether the details outlive the decision.
    [[nodiscard]] bool is_retained() const { return !labels.empty() || !traceparent.empty(); }
  };
  // Records the votes that a commit request carries. Returns a response if the commit cannot proceed.
  [[nodiscard]] std::optional<txn::Response> record_own_votes(const CommitRequest& commit);
  // Responds to a commit request, immediately or once the transaction has progressed as far as it requires.
  void await_commit(const CommitRequest& commit, const txn::Response& response, OutcomeCallback done);
  // Returns the response to a commit or rollback whose wait has timed out.
  [[nodiscard]] txn::Response response_after_wait(const txn::Xid& xid);
  [[nodiscard]] bool is_overloaded(const txn::Xid& xid, const std::string& resource) const;
  [[nodiscard]] bool is_open_or_new(const txn::Xid& xid) const;
  // Returns true if the vote would add a preparation.
  [[nodiscard]] bool is_new_vote(const txn::Vote& vote);
  // Returns the enlisted branch whose first vote this is, if its transaction can still commit.
  [[nodiscard]] const txn::OpenBranch* find_awaited(const txn::Vote& vote) const;
  void save_refusal(const txn::Vote& vote);
  void save_details(const txn::Xid& xid, RequestDetails&& details);
  void charge_or_drop_labels(const txn::Xid& xid, RequestDetails& details);
  void propose(txn::Decide decide);
  // Counts an overload rejection, and resolves an xid of a later term. Returns the response for the caller.
  [[nodiscard]] txn::Response finish_response(const txn::Xid& xid, const txn::Response& response);
  void store_rollback(const RecentTransactions::Entry& ended);
  void record_finished();
  void propose_advance_time();
  // Resumes a decision of an earlier term ahead of the scan. Must precede any response about the transaction.
  void resume(const txn::Xid& xid);
  void note_if_finished(const txn::Xid& xid);
  void on_outcome(txn::OutcomeEvent event);

  const TxnServiceOptions options_;
  LeaderContext& leader_;
  RecentTransactions& recent_;
  txn::OpenTransactions table_;
  OutcomeWaiters waiters_;
  LaterTerms later_terms_{leader_};
  std::function<void(const txn::Xid&)> on_finished_ = [](const txn::Xid&) {};
  CommitAdmission admission_{leader_};
  // Kept until the rollback finishes or the decision is applied; if is_retained(), until the commit finishes.
  std::unordered_map<txn::Xid, RequestDetails> details_;
  struct SavedRefusal {
    std::shared_ptr<const txn::Refusal> error;
    Charge charge;
  };
  std::multimap<std::pair<std::uint64_t, txn::Xid>, SavedRefusal> refusals_;  // by deadline
  Counters counters_;
  DurationHistogram decision_latency_;
  // The session in the xids that begin() creates.
  struct XidSession {
    txn::SessionNumber number;
    std::uint32_t last_sequence = 0;
    std::uint64_t second = 0;  // when the session was allocated
  };
  std::map<std::string, XidSession> xid_sessions_;            // by principal
  std::map<txn::SessionNumber, std::uint64_t> closed_at_ms_;  // of the sessions that may yet be replaced
  std::vector<txn::Xid> finished_;
  std::size_t finished_branches_ = 0;  // a new leader would resume them all
  std::uint64_t finished_since_ms_ = 0;
  std::uint64_t advanced_to_ms_ = 0;  // time in the last proposed AdvanceTime
  std::size_t resume_slot_ = 0;
  std::unordered_set<txn::Xid> finished_during_scan_;  // of earlier terms
};

}  // namespace vow::services
