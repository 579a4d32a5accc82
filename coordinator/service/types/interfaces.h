// The interfaces of the coordinator's services, one for each feature. Coordinator (service/coordinator.h) provides
// them. thrift/client.thrift documents the calls.
//
// All methods run on the node's loop. A `done` callback is called exactly once, on the loop, immediately or later:
// with the result, or when leadership is lost.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/types/requests.h"

namespace vow::services {

// Participant sessions and the delivery of commands to them. Leader only.
class SessionApi {
 public:
  virtual ~SessionApi() = default;
  [[nodiscard]] virtual Result<SessionOpened, Problem> open_session(const OpenSession& request) = 0;
  virtual void close_session(txn::SessionNumber session) = 0;
  // Notes that the connection of the session's last poll has closed.
  virtual void cut_off(txn::SessionNumber session, std::uint64_t over) = 0;
  // Waits for commands. A second poll of a session ends the first one without commands.
  virtual void poll(const Poll& poll, PollDone done) = 0;
  // Records the result of a command. A report also counts as a heartbeat.
  virtual void report(txn::SessionNumber session, const Report& report) = 0;
  // Returns the deadlock victims among these waiting transactions (txn/deadlock_detector.h).
  [[nodiscard]] virtual Result<wire::Deadlocks, Problem> find_deadlocks(txn::SessionNumber session,
                                                                        std::vector<wire::Wait> waits) = 0;
};

// Two-phase commit. A follower responds with the final outcomes of earlier terms, and otherwise with `ask_leader`.
class TxnApi {
 public:
  virtual ~TxnApi() = default;
  [[nodiscard]] virtual Result<Begun, Problem> begin(std::uint32_t timeout_s) = 0;
  [[nodiscard]] virtual txn::Answer enlist(const txn::Enlistment& enlistment) = 0;
  [[nodiscard]] virtual txn::Answer vote(const txn::Vote& vote) = 0;
  virtual void commit(Commit commit, AnswerDone done) = 0;
  // Rolls back immediately. With `wait_finished_ms`, responds when every branch has confirmed.
  virtual void rollback(Rollback rollback, AnswerDone done) = 0;
  [[nodiscard]] virtual txn::Answer outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                                            txn::Asker asker) = 0;
};

// Running sagas. Leader only, because a follower may not have applied the start of a saga yet.
class SagaApi {
 public:
  virtual ~SagaApi() = default;
  // Returns the transactions in `request` that have a running saga.
  [[nodiscard]] virtual wire::Sagas running(const wire::Sagas& among) const = 0;
  // Appends a step to a dynamic saga. Responds when the step completes or the saga aborts, or after `wait_ms`.
  virtual void add_step(sagas::AddStep step, std::uint32_t wait_ms, SagaStandsDone done) = 0;
  // Completes a dynamic saga, or aborts it if `abort_reason` is set.
  virtual void end_saga(const sagas::SagaId& saga, std::optional<std::string> undo, SagaStandsDone done) = 0;
  // Responds when the saga has ended, or after `wait_ms`.
  virtual void await_saga(const sagas::SagaId& saga, std::uint32_t wait_ms, SagaStandsDone done) = 0;
};

// Named locks and their leases. Leader only.
class LockApi {
 public:
  virtual ~LockApi() = default;
  virtual void open_lease(const wire::OpenLease& request, Done<wire::Lease> done) = 0;
  virtual void renew_lease(const wire::OfLease& request, Done<wire::Lease> done) = 0;
  virtual void close_lease(const wire::OfLease& request, Done<wire::Done> done) = 0;
  virtual void acquire_lock(const wire::AcquireLock& request, Done<wire::LockAnswer> done) = 0;
  virtual void release_lock(const wire::ReleaseLock& request, Done<wire::Done> done) = 0;
  virtual void revoke_lock(const wire::RevokeLock& request, Done<wire::Done> done) = 0;
};

// Admin actions. Leader only. A `done` callback reports success once the change is replicated and applied.
class AdminApi {
 public:
  virtual ~AdminApi() = default;
  // Ends the backoff of the transaction's failing branches, or of the saga's failing steps.
  [[nodiscard]] virtual Result<void, Problem> retry(const txn::Xid& xid) = 0;
  [[nodiscard]] virtual Result<void, Problem> retry(const sagas::SagaId& saga) = 0;
  // Ends one branch that cannot finish.
  virtual void force(const txn::Xid& xid, txn::BranchName branch, bool committed, OperatorWord word,
                     Done<void> done) = 0;
  // Applies an admin action to a saga. `step` names the step if the action needs one.
  virtual void act(const sagas::SagaId& saga, sagas::Act act, const std::string& step, Done<void> done) = 0;
  // Adds the node as a learner.
  virtual void add_member(NodeId node, MemberAddresses addresses, Done<void> done) = 0;
  virtual void promote_member(NodeId node, Done<void> done) = 0;
  virtual void remove_member(NodeId node, Done<void> done) = 0;
  [[nodiscard]] virtual Result<void, Problem> transfer_leadership(NodeId to) = 0;
};

// Read-only views of the current state of this node. A follower omits the state that only a leader has.
class StatusApi {
 public:
  virtual ~StatusApi() = default;
  [[nodiscard]] virtual std::vector<TransactionShown> list_transactions(
      const TransactionFilter& filter) const = 0;
  [[nodiscard]] virtual std::optional<TransactionShown> show(const txn::Xid& xid) const = 0;
  [[nodiscard]] virtual std::vector<SagaShown> list_sagas(const SagaFilter& filter) const = 0;
  [[nodiscard]] virtual std::optional<SagaShown> show(const sagas::SagaId& saga) const = 0;
  [[nodiscard]] virtual std::vector<wire::LockShown> list_locks(const wire::ListLocks& request) const = 0;
  [[nodiscard]] virtual std::vector<SessionShown> list_sessions() const = 0;
  [[nodiscard]] virtual std::vector<ResourceShown> list_resources() const = 0;
  // Searches the history on this node's disk.
  virtual void search(const wire::SearchHistory& about, HistoryDone done) = 0;
  virtual void await_status(const wire::AwaitStatus& request, Done<wire::Status> done) = 0;
  [[nodiscard]] virtual wire::Samples samples(const wire::ListSamples& request) const = 0;
  [[nodiscard]] virtual std::vector<Metric> metrics() const = 0;
  // Returns the checks of /readyz. The node is ready when all of them pass.
  [[nodiscard]] virtual std::vector<Check> checks() const = 0;
};

}  // namespace vow::services
