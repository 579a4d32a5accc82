// The interfaces of the coordinator's services, one for each feature. Coordinator (service/coordinator.h)
// provides them. thrift/client.thrift documents the calls.
//
// All methods run on the node's loop. A `done` callback is called exactly once, on the loop, immediately or
// later: with the result, or when leadership is lost. A cancelled call stops waiting as if it had timed out.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/service/types/requests.h"
#include "coordinator/state/access/access_table.h"

namespace vow::services {

// Participant sessions and the delivery of commands to them. Leader only.
class SessionApi {
 public:
  virtual ~SessionApi() = default;
  [[nodiscard]] virtual Result<OpenSessionResponse, Error> open_session(
      const OpenSessionRequest& request) = 0;
  virtual void close_session(txn::SessionNumber session) = 0;
  // Notes that the connection of the session's last poll has closed.
  virtual void on_disconnect(txn::SessionNumber session, std::uint64_t connection_id) = 0;
  // Waits for commands. A second poll of a session ends the first one without commands.
  virtual void poll(const PollRequest& poll, PollCallback done) = 0;
  // Records the result of a command. A report also counts as a heartbeat.
  virtual void report(txn::SessionNumber session, const Report& report) = 0;
  // Returns the deadlock victims among these waiting transactions (txn/deadlock_detector.h).
  [[nodiscard]] virtual Result<wire::FindDeadlocksResponse, Error> find_deadlocks(
      txn::SessionNumber session, std::vector<wire::LockWait> waits) = 0;
  // Returns an action for each branch that a participant has found (recovery/rules.h). Needs no session.
  [[nodiscard]] virtual Result<wire::ReconcileResponse, Error> reconcile(const ReconcileRequest& request) = 0;
  // Compares a process's database with the resource's (recovery/known_database.h). Needs no session.
  [[nodiscard]] virtual Result<wire::CheckDatabaseResponse, Error> check_database(
      const CheckDatabaseRequest& request) = 0;
};

// Native and registered transactions (router/txn_router.h). A follower responds with the final outcomes of
// earlier terms, and otherwise with `not_leader`.
class TxnApi {
 public:
  virtual ~TxnApi() = default;
  // The transaction belongs to `principal`, which is empty if authentication is disabled.
  [[nodiscard]] virtual Result<BeginResponse, Error> begin(std::uint32_t timeout_s,
                                                           const std::string& principal = {}) = 0;
  [[nodiscard]] virtual txn::Response enlist(const txn::Enlistment& enlistment) = 0;
  // A vote for a registered transaction counts only once it is replicated. It calls `defer` and returns a
  // placeholder, or is invalid if `defer` is empty.
  [[nodiscard]] virtual txn::Response vote(const txn::Vote& vote, const DeferOutcome& defer = {}) = 0;
  virtual void commit(CommitRequest commit, OutcomeCallback done) = 0;
  // Rolls back immediately. With `wait_finished_ms`, responds when every branch has confirmed.
  virtual void rollback(RollbackRequest rollback, OutcomeCallback done) = 0;
  [[nodiscard]] virtual txn::Response outcome(const txn::Xid& xid,
                                              const std::optional<txn::Preparation>& preparation,
                                              txn::CallerRole role) = 0;
  // Responds whether all branches of each transaction have committed, given that one has. Leader only.
  virtual void completions(const wire::CompletionRequest& request,
                           Callback<wire::CompletionResponse> done) = 0;
  // Ends one branch that cannot finish. Reports success once the change is replicated and applied.
  virtual void force_branch(const wire::ForceBranchRequest& request, Callback<void> done) = 0;
};

// The calls that only registered transactions have. Leader only. A call that proposes a record completes
// after the record is applied, or with `unknown` when leadership is lost.
class RegisteredApi {
 public:
  virtual ~RegisteredApi() = default;
  virtual void begin_registered(const wire::BeginRegisteredRequest& request,
                                Callback<wire::BeginResponse> done) = 0;
  virtual void register_branch(const wire::RegisterBranchRequest& request,
                               Callback<wire::BranchResponse> done) = 0;
  virtual void update_branch(const wire::UpdateBranchRequest& request,
                             Callback<wire::BranchResponse> done) = 0;
  virtual void query_rows(const wire::QueryRowsRequest& request, Callback<wire::BranchResponse> done) = 0;
  virtual void conclude(const wire::ConcludeRequest& request, Callback<wire::RegisteredStatus> done) = 0;
  [[nodiscard]] virtual Result<wire::RegisteredStatus, Error> registered_status(
      const wire::RegisteredStatusRequest& request) = 0;
  virtual void undo_retention(const wire::Empty& request, Callback<wire::UndoRetention> done) = 0;
};

// Running sagas. Leader only, because a follower may not have applied the start of a saga yet.
class SagaApi {
 public:
  virtual ~SagaApi() = default;
  // Appends a step to a saga as code, or compares it with the step at its position. Responds when that step
  // completes or the run must end.
  virtual void add_step(const wire::AddStepRequest& request, Callback<wire::AddStepResponse> done) = 0;
  // Proposes to complete or abort a saga as code whose function has ended.
  [[nodiscard]] virtual Result<void, Error> end_saga(const wire::EndSagaRequest& request) = 0;
  // Responds when the saga has ended, or after `wait_ms`.
  virtual void await_saga(const sagas::SagaId& saga, std::uint32_t wait_ms, SagaStatusCallback done) = 0;
};

// Starting and signaling sagas. Leader only.
class SagaStartApi {
 public:
  virtual ~SagaStartApi() = default;
  // Starts a saga, or finds the one with the same key. Responds when it has finished, or after `wait_ms`.
  virtual void start_saga(StartSagaRequest request, SagaStatusCallback done) = 0;
  // Responds after the signal has been applied, or immediately if it can have no effect.
  virtual void signal_saga(SignalRequest request, Callback<wire::SignalResponse> done) = 0;
};

// Named locks and their leases. Leader only.
class LockApi {
 public:
  virtual ~LockApi() = default;
  virtual void open_lease(const wire::OpenLeaseRequest& request, Callback<wire::Lease> done) = 0;
  virtual void renew_lease(const wire::LeaseRequest& request, Callback<wire::Lease> done) = 0;
  virtual void close_lease(const wire::LeaseRequest& request, Callback<wire::Empty> done) = 0;
  virtual void acquire_lock(const wire::AcquireLockRequest& request,
                            Callback<wire::AcquireLockResponse> done) = 0;
  virtual void release_lock(const wire::ReleaseLockRequest& request, Callback<wire::Empty> done) = 0;
  virtual void revoke_lock(const wire::RevokeLockRequest& request, Callback<wire::Empty> done) = 0;
};

// Holds, which pause commits while a client opens snapshots of its databases. Leader only.
class HoldApi {
 public:
  virtual ~HoldApi() = default;
  // Responds once the hold is granted.
  virtual void acquire_hold(const wire::AcquireHoldRequest& request, Callback<wire::Hold> done) = 0;
  virtual void release_hold(const wire::ReleaseHoldRequest& request,
                            Callback<wire::ReleaseHoldResponse> done) = 0;
};

// Admin actions. Leader only. A `done` callback reports success once the change is replicated and applied.
class AdminApi {
 public:
  virtual ~AdminApi() = default;
  // Ends the backoff of the transaction's failing branches, or of the saga's failing steps.
  [[nodiscard]] virtual Result<void, Error> retry(const txn::Xid& xid) = 0;
  [[nodiscard]] virtual Result<void, Error> retry(const sagas::SagaId& saga) = 0;
  // Applies an admin action to a saga. `step` names the step if the action needs one.
  virtual void manage_saga(const sagas::SagaId& saga, sagas::AdminAction action, const std::string& step,
                           Callback<void> done) = 0;
  // Forgets a resource that no process serves.
  virtual void retire_resource(const std::string& resource, Callback<void> done) = 0;
  virtual void adopt_database(const wire::AdoptDatabaseRequest& request,
                              Callback<wire::AdoptDatabaseResponse> done) = 0;
  // Ends the findings about past damage to the resource's database.
  virtual void acknowledge_findings(const std::string& resource, Callback<void> done) = 0;
  virtual void set_members(machine::DeclareMembers declared, Callback<void> done) = 0;
  // Admits the node at a declared peer address as a learner.
  virtual void add_member(NodeId node, const std::string& address, Callback<void> done) = 0;
  [[nodiscard]] virtual Result<void, Error> transfer_leadership(NodeId target) = 0;
  virtual void set_drained(bool drained, Callback<void> done) = 0;
  // Raises the cluster version to that of this binary.
  virtual void finalize(Callback<void> done) = 0;
  // Changes a grant or a token.
  virtual void change_access(access::Record record, Callback<void> done) = 0;
};

// The record of backups, and the recovery after a restore. Leader only.
class RestoreApi {
 public:
  virtual ~RestoreApi() = default;

  virtual void record_backup(const wire::RecordBackupRequest& request, Callback<void> done) = 0;
  [[nodiscard]] virtual wire::RecoveryInfo show_recovery(const wire::Empty& request) const = 0;
  virtual void force_outcome(const wire::ForceOutcomeRequest& request, Callback<void> done) = 0;
  [[nodiscard]] virtual wire::ListForcedOutcomesResponse list_forced_outcomes(
      const wire::ListForcedOutcomesRequest& request) const = 0;
  virtual void finish_recovery(const wire::FinishRecoveryRequest& request, Callback<void> done) = 0;
};

// The principal that owns an object. It is empty if no authenticated caller may use the object, and absent if
// no call can affect the object any more.
using Owner = std::optional<std::string_view>;

// The state that authorization needs. Leader only. The results are valid until the next change of any
// service.
class AccessApi {
 public:
  virtual ~AccessApi() = default;
  [[nodiscard]] virtual const access::AccessTable& table() const = 0;
  // Returns the certificate names in this node's setting auth.admins.
  [[nodiscard]] virtual std::vector<std::string> configured_admins() const = 0;
  [[nodiscard]] virtual Owner session_owner(txn::SessionNumber session) const = 0;
  [[nodiscard]] virtual Owner transaction_owner(const txn::Xid& xid) const = 0;
  [[nodiscard]] virtual Owner lease_owner(std::int64_t lease) const = 0;
  [[nodiscard]] virtual Owner hold_owner(const std::string& hold) const = 0;
  [[nodiscard]] virtual Owner saga_owner(const sagas::SagaId& saga) const = 0;
  // Returns null unless the saga is unfinished.
  [[nodiscard]] virtual const sagas::Definition* saga_definition(const sagas::SagaId& saga) const = 0;
  [[nodiscard]] virtual std::optional<sagas::SagaId> keyed_saga(const std::string& principal,
                                                                const sagas::Digest& key_hash) const = 0;
  // Return the resource that is stored with a branch, a pending command or a step, or null if there is none.
  [[nodiscard]] virtual const std::string* branch_resource(const txn::Xid& xid,
                                                           const txn::BranchName& branch) const = 0;
  [[nodiscard]] virtual const std::string* command_resource(const txn::Xid& xid,
                                                            const WorkKey& key) const = 0;
  [[nodiscard]] virtual const std::string* step_resource(const sagas::SagaId& saga,
                                                         std::size_t step) const = 0;
  // Returns the resource with which a committed transaction lists the branch, or null if that is not known.
  [[nodiscard]] virtual const std::string* committed_resource(const txn::Xid& xid,
                                                              const txn::BranchName& branch) const = 0;
  // Raises a finding about a registered transaction that the principal was not allowed to roll back.
  virtual void record_denied_rollback(const txn::Xid& xid, const std::string& principal) = 0;
};

// Read-only views of the current state of this node. A follower omits the state that only a leader has.
class StatusApi {
 public:
  virtual ~StatusApi() = default;
  [[nodiscard]] virtual Page<TransactionInfo> list_transactions(const TransactionFilter& filter) const = 0;
  [[nodiscard]] virtual std::optional<TransactionInfo> show(const txn::Xid& xid) const = 0;
  [[nodiscard]] virtual Page<SagaInfo> list_sagas(const SagaFilter& filter) const = 0;
  [[nodiscard]] virtual std::optional<SagaInfo> show(const sagas::SagaId& saga) const = 0;
  [[nodiscard]] virtual std::vector<wire::RowLockInfo> list_row_locks(
      const wire::ListLocksRequest& request) const = 0;
  [[nodiscard]] virtual Page<wire::LockInfo> list_locks(const wire::ListLocksRequest& request) const = 0;
  [[nodiscard]] virtual std::vector<SessionInfo> list_sessions() const = 0;
  [[nodiscard]] virtual std::vector<ResourceInfo> list_resources() const = 0;
  // Searches the history on this node's disk.
  virtual void search(const wire::SearchHistoryRequest& request, HistoryCallback done) = 0;
  virtual void save_snapshot(const wire::SaveSnapshotRequest& request, Callback<wire::SnapshotInfo> done) = 0;
  virtual void read_snapshot(const wire::ReadSnapshotRequest& request, Callback<wire::SnapshotData> done) = 0;
  virtual void await_status(const wire::StatusRequest& request, Callback<wire::Status> done) = 0;
  [[nodiscard]] virtual wire::ListSamplesResponse samples(const wire::ListSamplesRequest& request) const = 0;
  [[nodiscard]] virtual std::vector<Metric> metrics() const = 0;
  // Fills in the cluster ID and the declared members.
  virtual void describe_cluster(wire::ClusterInfo& cluster) const = 0;
  // Returns the checks of /readyz. The node is ready when all of them pass.
  [[nodiscard]] virtual std::vector<Check> checks() const = 0;
};

}  // namespace vow::services
