// A scriptable fake coordinator, and a loop that runs on a real thread.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "coordinator/service/coordinator.h"

namespace vow::testing {

// Unscripted calls return `accepted` or an empty success.
class ScriptedCoordinator : public services::Coordinator,
                            public services::SessionApi,
                            public services::TxnApi,
                            public services::RegisteredApi,
                            public services::SagaApi,
                            public services::SagaStartApi,
                            public services::LockApi,
                            public services::HoldApi,
                            public services::AdminApi,
                            public services::RestoreApi,
                            public services::AccessApi,
                            public services::StatusApi {
 public:
  using Problem = services::Error;

  std::function<Result<services::OpenSessionResponse, Problem>(const services::OpenSessionRequest&)>
      on_open_session = [](const auto&) { return services::OpenSessionResponse{}; };
  std::function<void(txn::SessionNumber)> on_close_session = [](auto) {};
  std::function<void(txn::SessionNumber, std::uint64_t)> on_cut_off = [](auto, auto) {};
  std::function<void(const services::PollRequest&, services::PollCallback)> on_poll =
      [](const auto&, const auto& done) { done(services::PollResponse{}); };
  std::function<void(txn::SessionNumber, const services::Report&)> on_report = [](auto, const auto&) {};
  std::function<Result<services::BeginResponse, Problem>(std::uint32_t)> on_begin = [](auto) {
    return services::BeginResponse{};
  };
  std::function<txn::Response(const txn::Enlistment&)> on_enlist = [](const auto&) { return accepted(); };
  std::function<txn::Response(const txn::Vote&)> on_vote = [](const auto&) { return accepted(); };
  std::function<void(services::CommitRequest, services::OutcomeCallback)> on_commit =
      [](const auto&, const auto& done) { done({txn::Verdict::committed}); };
  std::function<void(const txn::Xid&, std::uint32_t, services::OutcomeCallback)> on_rollback =
      [](const auto&, auto, const auto& done) { done({txn::Verdict::rolled_back, txn::Reason::requested}); };
  std::function<txn::Response(const txn::Xid&, const std::optional<txn::Preparation>&, txn::CallerRole)>
      on_outcome = [](const auto&, const auto&, auto) { return txn::Response{txn::Verdict::open}; };
  std::function<Result<wire::ReconcileResponse, Problem>(const services::ReconcileRequest&)> on_reconcile =
      [](const auto&) { return wire::ReconcileResponse(); };
  std::function<Result<services::SagaStatus, Problem>()> on_start_saga = [] {
    return services::SagaStatus();
  };
  std::function<Result<wire::SignalResponse, Problem>()> on_signal_saga = [] {
    return wire::SignalResponse();
  };
  services::MemberAddresses leader_addresses;

  static txn::Response accepted() { return {txn::Verdict::accepted}; }

  services::SessionApi& sessions() override { return *this; }
  services::TxnApi& transactions() override { return *this; }
  services::RegisteredApi& registered() override { return *this; }
  services::SagaApi& sagas() override { return *this; }
  services::SagaStartApi& saga_starts() override { return *this; }
  services::LockApi& locks() override { return *this; }
  services::HoldApi& holds() override { return *this; }
  services::AdminApi& admin() override { return *this; }
  services::AccessApi& access() override { return *this; }
  services::RestoreApi& restore() override { return *this; }
  services::StatusApi& status() override { return *this; }
  std::string describe_overload() const override { return "the script rejects the request"; }
  std::shared_ptr<const txn::Refusal> find_refusal(const txn::Xid& /*xid*/) const override { return nullptr; }
  Problem not_leader_error() const override {
    return {Problem::Code::not_leader, "not the leader", leader().client};
  }

  Result<services::OpenSessionResponse, Problem> open_session(
      const services::OpenSessionRequest& request) override {
    return on_open_session(request);
  }
  void close_session(txn::SessionNumber session) override { on_close_session(session); }
  void on_disconnect(txn::SessionNumber session, std::uint64_t connection) override {
    on_cut_off(session, connection);
  }
  void poll(const services::PollRequest& poll, services::PollCallback done) override {
    on_poll(poll, std::move(done));
  }
  void report(txn::SessionNumber session, const services::Report& report) override {
    on_report(session, report);
  }
  Result<wire::ReconcileResponse, Problem> reconcile(const services::ReconcileRequest& request) override {
    return on_reconcile(request);
  }
  Result<wire::CheckDatabaseResponse, Problem> check_database(
      const services::CheckDatabaseRequest&) override {
    return wire::CheckDatabaseResponse();
  }
  Result<wire::FindDeadlocksResponse, Problem> find_deadlocks(txn::SessionNumber,
                                                              std::vector<wire::LockWait>) override {
    return wire::FindDeadlocksResponse();
  }
  void add_step(const wire::AddStepRequest&, services::Callback<wire::AddStepResponse> done) override {
    done(wire::AddStepResponse());
  }
  Result<void, Problem> end_saga(const wire::EndSagaRequest&) override { return {}; }
  void await_saga(const sagas::SagaId&, std::uint32_t, services::SagaStatusCallback done) override {
    done(services::SagaStatus());
  }
  void start_saga(services::StartSagaRequest, services::SagaStatusCallback done) override {
    done(on_start_saga());
  }
  void signal_saga(services::SignalRequest, services::Callback<wire::SignalResponse> done) override {
    done(on_signal_saga());
  }
  void open_lease(const wire::OpenLeaseRequest&, services::Callback<wire::Lease> done) override {
    done(open_lease_result);
  }
  Result<wire::Lease, services::Error> open_lease_result = wire::Lease();
  void renew_lease(const wire::LeaseRequest&, services::Callback<wire::Lease> done) override {
    done(wire::Lease());
  }
  void close_lease(const wire::LeaseRequest&, services::Callback<wire::Empty> done) override {
    done(wire::Empty());
  }
  void acquire_lock(const wire::AcquireLockRequest&,
                    services::Callback<wire::AcquireLockResponse> done) override {
    done(wire::AcquireLockResponse());
  }
  void release_lock(const wire::ReleaseLockRequest&, services::Callback<wire::Empty> done) override {
    done(wire::Empty());
  }
  void revoke_lock(const wire::RevokeLockRequest&, services::Callback<wire::Empty> done) override {
    done(wire::Empty());
  }
  void acquire_hold(const wire::AcquireHoldRequest&, services::Callback<wire::Hold> done) override {
    done(wire::Hold());
  }
  void release_hold(const wire::ReleaseHoldRequest&,
                    services::Callback<wire::ReleaseHoldResponse> done) override {
    done(wire::ReleaseHoldResponse());
  }
  services::Page<wire::LockInfo> list_locks(const wire::ListLocksRequest&) const override { return {}; }
  std::vector<wire::RowLockInfo> list_row_locks(const wire::ListLocksRequest&) const override { return {}; }
  Result<services::BeginResponse, Problem> begin(std::uint32_t timeout_s, const std::string&) override {
    return on_begin(timeout_s);
  }
  txn::Response enlist(const txn::Enlistment& enlistment) override { return on_enlist(enlistment); }
  txn::Response vote(const txn::Vote& vote, const services::DeferOutcome&) override { return on_vote(vote); }
  void commit(services::CommitRequest commit, services::OutcomeCallback done) override {
    on_commit(std::move(commit), std::move(done));
  }
  void rollback(services::RollbackRequest rollback, services::OutcomeCallback done) override {
    on_rollback(rollback.xid, rollback.wait_finished_ms, std::move(done));
  }
  txn::Response outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                        txn::CallerRole asker) override {
    return on_outcome(xid, preparation, asker);
  }
  void completions(const wire::CompletionRequest&,
                   services::Callback<wire::CompletionResponse> done) override {
    done(wire::CompletionResponse());
  }
  void begin_registered(const wire::BeginRegisteredRequest&,
                        services::Callback<wire::BeginResponse> done) override {
    done(wire::BeginResponse());
  }
  void register_branch(const wire::RegisterBranchRequest&,
                       services::Callback<wire::BranchResponse> done) override {
    done(wire::BranchResponse());
  }
  void update_branch(const wire::UpdateBranchRequest&,
                     services::Callback<wire::BranchResponse> done) override {
    done(wire::BranchResponse());
  }
  void query_rows(const wire::QueryRowsRequest&, services::Callback<wire::BranchResponse> done) override {
    done(wire::BranchResponse());
  }
  void conclude(const wire::ConcludeRequest&, services::Callback<wire::RegisteredStatus> done) override {
    done(wire::RegisteredStatus());
  }
  Result<wire::RegisteredStatus, Problem> registered_status(const wire::RegisteredStatusRequest&) override {
    return wire::RegisteredStatus();
  }
  void undo_retention(const wire::Empty&, services::Callback<wire::UndoRetention> done) override {
    done(wire::UndoRetention());
  }
  void force_branch(const wire::ForceBranchRequest&, services::Callback<void> done) override { done({}); }
  services::MemberAddresses leader() const override { return leader_addresses; }

  // Inspection and admin calls. Subclasses override them as needed.
  services::Page<services::TransactionInfo> list_transactions(
      const services::TransactionFilter&) const override {
    return {};
  }
  std::optional<services::TransactionInfo> show(const txn::Xid&) const override { return {}; }
  services::Page<services::SagaInfo> list_sagas(const services::SagaFilter&) const override { return {}; }
  std::optional<services::SagaInfo> show(const sagas::SagaId& saga) const override {
    services::SagaInfo info;
    info.saga = to_string(saga);
    return info;
  }
  void search(const wire::SearchHistoryRequest&, services::HistoryCallback done) override {
    done(wire::SearchHistoryResponse());
  }
  std::vector<services::SessionInfo> list_sessions() const override { return {}; }
  std::vector<services::ResourceInfo> list_resources() const override { return {}; }
  const node::Node& node() const override {
    check_failed(__FILE__, __LINE__, "node()", "a scripted coordinator has no node");
  }
  bool is_leader() const override { return true; }
  std::map<NodeId, services::MemberAddresses> members() const override { return {}; }
  void save_snapshot(const wire::SaveSnapshotRequest&, services::Callback<wire::SnapshotInfo> done) override {
    done(wire::SnapshotInfo());
  }
  void read_snapshot(const wire::ReadSnapshotRequest&, services::Callback<wire::SnapshotData> done) override {
    done(wire::SnapshotData());
  }
  void record_backup(const wire::RecordBackupRequest&, services::Callback<void> done) override { done({}); }
  wire::RecoveryInfo show_recovery(const wire::Empty&) const override { return {}; }
  void force_outcome(const wire::ForceOutcomeRequest&, services::Callback<void> done) override { done({}); }
  wire::ListForcedOutcomesResponse list_forced_outcomes(
      const wire::ListForcedOutcomesRequest&) const override {
    return {};
  }
  void finish_recovery(const wire::FinishRecoveryRequest&, services::Callback<void> done) override {
    done({});
  }
  void await_status(const wire::StatusRequest&, services::Callback<wire::Status> done) override {
    done(wire::Status());
  }
  wire::ListSamplesResponse samples(const wire::ListSamplesRequest&) const override { return {}; }
  std::vector<Metric> metrics() const override { return {}; }
  void describe_cluster(wire::ClusterInfo&) const override {}
  std::vector<services::Check> checks() const override { return {}; }
  Result<void, Problem> retry(const txn::Xid&) override { return {}; }
  Result<void, Problem> retry(const sagas::SagaId&) override { return {}; }
  void manage_saga(const sagas::SagaId&, sagas::AdminAction, const std::string&,
                   services::Callback<void> done) override {
    done({});
  }
  void retire_resource(const std::string&, services::Callback<void> done) override { done({}); }
  void adopt_database(const wire::AdoptDatabaseRequest&,
                      services::Callback<wire::AdoptDatabaseResponse> done) override {
    done(wire::AdoptDatabaseResponse());
  }
  void acknowledge_findings(const std::string&, services::Callback<void> done) override { done({}); }
  void set_members(machine::DeclareMembers, services::Callback<void> done) override { done({}); }
  void add_member(NodeId, const std::string&, services::Callback<void> done) override { done({}); }
  Result<void, Problem> transfer_leadership(NodeId) override { return {}; }
  void set_drained(bool, services::Callback<void> done) override { done({}); }
  void finalize(services::Callback<void> done) override { done({}); }
  void change_access(access::Record, services::Callback<void> done) override { done({}); }

  // No object has an owner.
  const access::AccessTable& table() const override { return access_table_; }
  std::vector<std::string> configured_admins() const override { return {}; }
  services::Owner session_owner(txn::SessionNumber) const override { return {}; }
  services::Owner transaction_owner(const txn::Xid&) const override { return {}; }
  services::Owner lease_owner(std::int64_t) const override { return {}; }
  services::Owner hold_owner(const std::string&) const override { return {}; }
  services::Owner saga_owner(const sagas::SagaId&) const override { return {}; }
  const sagas::Definition* saga_definition(const sagas::SagaId&) const override { return nullptr; }
  std::optional<sagas::SagaId> keyed_saga(const std::string&, const sagas::Digest&) const override {
    return {};
  }
  const std::string* branch_resource(const txn::Xid&, const txn::BranchName&) const override {
    return nullptr;
  }
  const std::string* committed_resource(const txn::Xid&, const txn::BranchName&) const override {
    return nullptr;
  }
  const std::string* command_resource(const txn::Xid&, const services::WorkKey&) const override {
    return nullptr;
  }
  const std::string* step_resource(const sagas::SagaId&, std::size_t) const override { return nullptr; }
  void record_denied_rollback(const txn::Xid&, const std::string&) override {}

 private:
  access::AccessTable access_table_;
};

class ThreadLoop final : public services::Loop {
 public:
  explicit ThreadLoop(services::Coordinator& coordinator, std::size_t max_tasks = 65'536)
      : coordinator_(coordinator), max_tasks_(max_tasks) {}
  ~ThreadLoop() override { stop(); }

  void start() {
    thread_ = std::thread([this] { run(); });
  }
  void stop() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    wake_.notify_one();
    if (thread_.joinable()) thread_.join();
  }
  bool post(std::function<void(services::Coordinator&)> task) override {
    const std::lock_guard lock(mutex_);
    if (stopping_ || tasks_.size() >= max_tasks_) return false;
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1) wake_.notify_one();
    return true;
  }
  void on_iteration_end(std::function<void()> hook) override { hooks_.push_back(std::move(hook)); }
  [[nodiscard]] std::size_t tasks_run() const {
    const std::lock_guard lock(mutex_);
    return tasks_run_;
  }

 private:
  void run() {
    std::vector<std::function<void(services::Coordinator&)>> tasks;
    while (true) {
      {
        std::unique_lock lock(mutex_);
        wake_.wait(lock, [this] { return stopping_ || !tasks_.empty(); });
        if (stopping_) return;
        tasks.swap(tasks_);
        tasks_run_ += tasks.size();
      }
      for (const auto& task : tasks) task(coordinator_);
      tasks.clear();
      for (const auto& hook : hooks_) hook();
    }
  }

  services::Coordinator& coordinator_;
  const std::size_t max_tasks_;
  std::vector<std::function<void()>> hooks_;  // used only by the thread once it has started
  mutable std::mutex mutex_;                  // guards the members below
  std::condition_variable wake_;
  std::vector<std::function<void(services::Coordinator&)>> tasks_;
  std::size_t tasks_run_ = 0;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace vow::testing
