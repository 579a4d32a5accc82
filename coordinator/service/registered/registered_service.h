// Serves registered transactions on the leader. The log holds the whole transaction, so the memory of this
// service decides nothing: it only selects the records to propose, and the calls to complete when a record is
// applied.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/service/registered/phase_two.h"
#include "coordinator/service/registered/proposals.h"
#include "coordinator/service/registered/row_pacer.h"
#include "coordinator/service/registered/row_waits.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {

// The response to a native request that has no meaning for a registered transaction.
inline constexpr txn::Response not_for_registered{txn::Verdict::invalid, txn::Reason::registered_transaction};

class RegisteredService final : public RegisteredApi {
 public:
  RegisteredService(const RegisteredOptions& options, LeaderContext& leader, TxnService& transactions);

  void begin_registered(const wire::BeginRegisteredRequest& request,
                        Callback<wire::BeginResponse> done) override;
  void conclude(const wire::ConcludeRequest& request, Callback<wire::RegisteredStatus> done) override;
  Result<wire::RegisteredStatus, Error> registered_status(
      const wire::RegisteredStatusRequest& request) override;
  void undo_retention(const wire::Empty& request, Callback<wire::UndoRetention> done) override;

  // The calls of TxnApi, which TxnRouter passes on for registered xids.
  void register_vote(const txn::Vote& vote, OutcomeCallback done);
  void commit(const CommitRequest& commit, OutcomeCallback done);
  void rollback(RollbackRequest rollback, OutcomeCallback done);
  // Returns the outcome from the replicated state alone, so a query never aborts the transaction.
  [[nodiscard]] txn::Response replicated_outcome(const txn::Xid& xid,
                                                 const std::optional<txn::Preparation>& preparation);
  void force_branch(const wire::ForceBranchRequest& request, Callback<void> done);
  // Returns true if a branch may still have to commit, given that another branch has committed.
  [[nodiscard]] bool awaits_commit(const txn::Xid& xid) const;
  // Returns true if a Conclude of the transaction is in flight, or is queued by a hold.
  [[nodiscard]] bool is_concluding(const txn::Xid& xid) const { return concluding_.contains(xid); }

  // Requests about branches and rows (branch_requests.cc).
  void register_branch(const wire::RegisterBranchRequest& request,
                       Callback<wire::BranchResponse> done) override;
  void update_branch(const wire::UpdateBranchRequest& request, Callback<wire::BranchResponse> done) override;
  void query_rows(const wire::QueryRowsRequest& request, Callback<wire::BranchResponse> done) override;

  // Handles an applied command of any type.
  void on_applied(const machine::Command& command);
  // Scans a batch of the entries of earlier terms, indexes them, and resumes their deadlines and phase two.
  void resume_batch();
  [[nodiscard]] bool is_resuming() const { return resumed_to_.has_value(); }
  // Retries the requests whose holder has changed, and starts the paced requests that are due.
  void resume_requests();
  // Ends the lock waits that have expired. They are as short as a tick, so every loop iteration calls it.
  void expire_waits();
  // Returns the time until one of these two functions has work, if a request is waiting.
  [[nodiscard]] std::optional<std::uint64_t> timer_delay_ms() const;
  // Ends a batch of the waits for outcomes that have timed out or are cancelled.
  void end_overdue_waits() { waiters_.end_overdue(); }
  [[nodiscard]] bool has_overdue_waits() const { return waiters_.has_overdue(); }
  void tick();
  void shutdown();
  void check_invariants() const;

  [[nodiscard]] PhaseTwo& phase_two() { return phase_two_; }
  [[nodiscard]] const PhaseTwo& phase_two() const { return phase_two_; }
  // Describes a transaction that has an entry or has finished recently, with the progress of phase two.
  [[nodiscard]] std::optional<TransactionInfo> show(const txn::Xid& xid) const;
  [[nodiscard]] std::vector<BranchProblem> problems() const { return phase_two_.problems(); }
  struct Counters {
    std::uint64_t committed = 0;  // both count conclusions
    std::uint64_t rolled_back = 0;
    std::uint64_t lock_conflicts = 0;  // registrations that were rejected because of a locked row
    std::uint64_t lock_waits = 0;      // registrations that waited for one
    std::uint64_t unconfirmed = 0;     // XA branches
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] std::size_t waiting_requests() const { return waits_.size(); }

 private:
  // The registrations of one branch id that are waiting or proposed. At most one of them adds the branch, so
  // they share the charges of the largest.
  struct PendingBranch {
    std::size_t requests = 0;
    Charge bytes;
    Charge rows;
  };
  using BranchResult = Result<wire::BranchResponse, Error>;

  [[nodiscard]] const registered::Table& table() const { return leader_.machine.registered(); }
  [[nodiscard]] txn::Xid next_xid(std::uint32_t timeout_s);
  // Returns the outcome with the progress of phase two. A native xid is invalid.
  [[nodiscard]] txn::Response outcome(const txn::Xid& xid);
  [[nodiscard]] Result<wire::RegisteredStatus, Error> to_status(const txn::Xid& xid,
                                                                const txn::Response& response);
  // Proposes the record unless the transaction has an outcome, and responds with the actual outcome.
  void request_conclusion(registered::Conclude record, std::uint32_t wait_finished_ms, OutcomeCallback done);
  void propose_conclusion(registered::Conclude record);
  // Completes the calls that wait for the decision and, if `is_final`, those that wait for phase two.
  void notify(const txn::Xid& xid, bool is_final);
  // Returns true if a caller gains nothing by waiting for phase two.
  [[nodiscard]] bool is_settled(const registered::Transaction& entry) const;
  void resume(const registered::Transaction& entry);
  void on_record(const registered::Record& record);
  void on_concluded(const txn::Xid& xid);

  // Checks the limits of a new branch and charges it, then calls try_register().
  void admit(registered::Register record, bool may_wait, Callback<wire::BranchResponse> done);
  [[nodiscard]] std::optional<Error> check_limits(const registered::Transaction& entry,
                                                  const registered::Register& record);
  // Adds a request to the pending ones of its branch. The returned callback removes it again.
  [[nodiscard]] Callback<wire::BranchResponse> track_pending(const registered::Transaction& entry,
                                                             const registered::Register& record,
                                                             Callback<wire::BranchResponse> done);
  [[nodiscard]] Account& account_of(const registered::Transaction& entry);
  // Proposes the branch, makes it wait, or rejects it. Returns true if it was proposed.
  bool try_register(Registration request);
  void wait_or_reject(Registration request, const registered::Holder& holder);
  void on_registered(Registration request, registered::Result result);
  // Makes resume_requests() retry the requests that wait for this transaction. Retrying them after each
  // record would multiply the cost of a batch of records by the number of their rows.
  void wake(const txn::Xid& holder);
  void retry_waiters(const txn::Xid& holder);
  void on_vote_registered(const txn::Vote& vote, const BranchResult& result, const OutcomeCallback& done);
  void refuse_unserved(const txn::Vote& vote, OutcomeCallback done);
  void refuse(const txn::Vote& vote, txn::Reason reason, OutcomeCallback done);
  // Returns the response to a request that needs an open transaction.
  [[nodiscard]] BranchResult not_open(const txn::Xid& xid);
  [[nodiscard]] BranchResult on_updated(const registered::UpdateBranch& update, registered::Result result);
  [[nodiscard]] BranchResult unknown_branch(const registered::UpdateBranch& update);
  [[nodiscard]] wire::BranchResponse conflict(const registered::Holder& holder,
                                              bool is_deadlock = false) const;

  const RegisteredOptions options_;
  LeaderContext& leader_;
  TxnService& transactions_;
  RegisteredProposals proposals_;
  PhaseTwo phase_two_;
  RowWaits waits_;
  std::set<txn::Xid> changed_holders_;
  RowPacer pacer_;
  OutcomeWaiters waiters_;
  std::set<std::pair<std::uint64_t, txn::Xid>> deadlines_;  // of the open transactions
  std::set<txn::Xid> concluding_;                           // with a Conclude in flight
  std::map<txn::Xid, std::map<std::uint64_t, PendingBranch>> pending_branches_;
  std::optional<txn::Xid> resumed_to_ = txn::Xid();
  std::uint64_t xids_issued_ = 0;
  std::uint64_t arrivals_ = 0;
  bool has_overdue_undo_ = false;
  std::uint64_t next_undo_scan_ms_ = 0;
  Counters counters_;
};

}  // namespace vow::services
