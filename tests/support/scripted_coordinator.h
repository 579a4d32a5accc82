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
                            public services::SagaApi,
                            public services::LockApi,
                            public services::AdminApi,
                            public services::StatusApi {
 public:
  using Problem = services::Problem;

  std::function<Result<services::SessionOpened, Problem>(const services::OpenSession&)> on_open_session =
      [](const auto&) { return services::SessionOpened{}; };
  std::function<void(txn::SessionNumber)> on_close_session = [](auto) {};
  std::function<void(txn::SessionNumber, std::uint64_t)> on_cut_off = [](auto, auto) {};
  std::function<void(const services::Poll&, services::PollDone)> on_poll = [](const auto&, auto done) {
    done(services::Polled{});
  };
  std::function<void(txn::SessionNumber, const services::Report&)> on_report = [](auto, const auto&) {};
  std::function<Result<services::Begun, Problem>(std::uint32_t)> on_begin = [](auto) {
    return services::Begun{};
  };
  std::function<txn::Answer(const txn::Enlistment&)> on_enlist = [](const auto&) { return taken(); };
  std::function<txn::Answer(const txn::Vote&)> on_vote = [](const auto&) { return taken(); };
  std::function<void(services::Commit, services::AnswerDone)> on_commit = [](auto, auto done) {
    done({txn::Verdict::committed});
  };
  std::function<void(const txn::Xid&, std::uint32_t, services::AnswerDone)> on_rollback =
      [](const auto&, auto, auto done) {
        done({txn::Verdict::rolled_back, txn::Reason::asked});
      };
  std::function<txn::Answer(const txn::Xid&, const std::optional<txn::Preparation>&, txn::Asker)> on_outcome =
      [](const auto&, const auto&, auto) { return txn::Answer{txn::Verdict::open}; };
  services::MemberAddresses leader_at;

  static txn::Answer taken() { return {txn::Verdict::taken}; }

  services::SessionApi& sessions() override { return *this; }
  services::TxnApi& transactions() override { return *this; }
  services::SagaApi& sagas() override { return *this; }
  services::LockApi& locks() override { return *this; }
  services::AdminApi& admin() override { return *this; }
  services::StatusApi& status() override { return *this; }
  Problem not_leading() const override {
    return {Problem::Code::ask_leader, "not the leader", leader().client};
  }

  Result<services::SessionOpened, Problem> open_session(const services::OpenSession& request) override {
    return on_open_session(request);
  }
  void close_session(txn::SessionNumber session) override { on_close_session(session); }
  void cut_off(txn::SessionNumber session, std::uint64_t over) override { on_cut_off(session, over); }
  void poll(const services::Poll& poll, services::PollDone done) override { on_poll(poll, std::move(done)); }
  void report(txn::SessionNumber session, const services::Report& report) override {
    on_report(session, report);
  }
  wire::Sagas running(const wire::Sagas& among) const override { return among; }
  Result<wire::Deadlocks, Problem> find_deadlocks(txn::SessionNumber, std::vector<wire::Wait>) override {
    return wire::Deadlocks();
  }
  void add_step(sagas::AddStep, std::uint32_t, services::SagaStandsDone done) override {
    done(services::SagaStands());
  }
  void end_saga(const sagas::SagaId&, std::optional<std::string>, services::SagaStandsDone done) override {
    done(services::SagaStands());
  }
  void await_saga(const sagas::SagaId&, std::uint32_t, services::SagaStandsDone done) override {
    done(services::SagaStands());
  }
  void open_lease(const wire::OpenLease&, services::Done<wire::Lease> done) override { done(wire::Lease()); }
  void renew_lease(const wire::OfLease&, services::Done<wire::Lease> done) override { done(wire::Lease()); }
  void close_lease(const wire::OfLease&, services::Done<wire::Done> done) override { done(wire::Done()); }
  void acquire_lock(const wire::AcquireLock&, services::Done<wire::LockAnswer> done) override {
    done(wire::LockAnswer());
  }
  void release_lock(const wire::ReleaseLock&, services::Done<wire::Done> done) override {
    done(wire::Done());
  }
  void revoke_lock(const wire::RevokeLock&, services::Done<wire::Done> done) override { done(wire::Done()); }
  std::vector<wire::LockShown> list_locks(const wire::ListLocks&) const override { return {}; }
  Result<services::Begun, Problem> begin(std::uint32_t timeout_s) override { return on_begin(timeout_s); }
  txn::Answer enlist(const txn::Enlistment& enlistment) override { return on_enlist(enlistment); }
  txn::Answer vote(const txn::Vote& vote) override { return on_vote(vote); }
  void commit(services::Commit commit, services::AnswerDone done) override {
    on_commit(std::move(commit), std::move(done));
  }
  void rollback(services::Rollback rollback, services::AnswerDone done) override {
    on_rollback(rollback.xid, rollback.wait_finished_ms, std::move(done));
  }
  txn::Answer outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                      txn::Asker asker) override {
    return on_outcome(xid, of, asker);
  }
  services::MemberAddresses leader() const override { return leader_at; }

  // Inspection and admin calls. Subclasses override them as needed.
  std::vector<services::TransactionShown> list_transactions(
      const services::TransactionFilter&) const override {
    return {};
  }
  std::optional<services::TransactionShown> show(const txn::Xid&) const override { return {}; }
  std::vector<services::SagaShown> list_sagas(const services::SagaFilter&) const override { return {}; }
  std::optional<services::SagaShown> show(const sagas::SagaId& saga) const override {
    services::SagaShown shown;
    shown.saga = to_string(saga);
    return shown;
  }
  void search(const wire::SearchHistory&, services::HistoryDone done) override { done(wire::History()); }
  std::vector<services::SessionShown> list_sessions() const override { return {}; }
  std::vector<services::ResourceShown> list_resources() const override { return {}; }
  const node::Node& node() const override {
    check_failed(__FILE__, __LINE__, "node()", "a scripted coordinator has no node");
  }
  bool is_leading() const override { return true; }
  std::map<NodeId, services::MemberAddresses> members() const override { return {}; }
  void await_status(const wire::AwaitStatus&, services::Done<wire::Status> done) override {
    done(wire::Status());
  }
  wire::Samples samples(const wire::ListSamples&) const override { return {}; }
  std::vector<services::Metric> metrics() const override { return {}; }
  std::vector<services::Check> checks() const override { return {}; }
  Result<void, Problem> retry(const txn::Xid&) override { return {}; }
  void force(const txn::Xid&, txn::BranchName, bool, services::OperatorWord,
             services::Done<void> done) override {
    done({});
  }
  Result<void, Problem> retry(const sagas::SagaId&) override { return {}; }
  void act(const sagas::SagaId&, sagas::Act, const std::string&, services::Done<void> done) override {
    done({});
  }
  void add_member(NodeId, services::MemberAddresses, services::Done<void> done) override { done({}); }
  void promote_member(NodeId, services::Done<void> done) override { done({}); }
  void remove_member(NodeId, services::Done<void> done) override { done({}); }
  Result<void, Problem> transfer_leadership(NodeId) override { return {}; }
};

class ThreadLoop final : public services::Loop {
 public:
  explicit ThreadLoop(services::Coordinator& coordinator, std::size_t tasks_max = 65'536)
      : coordinator_(coordinator), tasks_max_(tasks_max) {}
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
    if (stopping_ || tasks_.size() >= tasks_max_) return false;
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1) wake_.notify_one();
    return true;
  }
  void at_turn_end(std::function<void()> hook) override { hooks_.push_back(std::move(hook)); }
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
  const std::size_t tasks_max_;
  std::vector<std::function<void()>> hooks_;  // used only by the thread once it has started
  mutable std::mutex mutex_;                  // guards the members below
  std::condition_variable wake_;
  std::vector<std::function<void(services::Coordinator&)>> tasks_;
  std::size_t tasks_run_ = 0;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace vow::testing
