#include "tests/api/http/fake_coordinator.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace vow::http {

txn::Xid FakeCoordinator::some_xid() {
  return {.cluster_id = 7,
          .epoch = 1,
          .term = 3,
          .timeout_s = 30,
          .begin_ms = 1'700'000'000'000,
          .session = 5,
          .sequence = 9};
}

FakeCoordinator::FakeCoordinator() {
  on_open_session = [](const auto&) {
    return services::OpenSessionResponse{.session = txn::SessionNumber(5),
                                         .cluster_id = 7,
                                         .incarnation = 1,
                                         .term = Term(3),
                                         .clock_ms = 1'700'000'000'000,
                                         .expires_after_ms = 30'000,
                                         .max_timeout_s = 86'400,
                                         .epoch = 1};
  };
  on_poll = [](const auto&, const auto& done) { done(services::PollResponse{}); };
  on_begin = [](std::uint32_t) { return services::BeginResponse{some_xid()}; };
  on_enlist = [](const auto&) { return Answer{.verdict = txn::Verdict::accepted}; };
  on_vote = [](const auto&) { return Answer{.verdict = txn::Verdict::accepted}; };
  on_commit = [](const auto&, const auto& done) { done(committed); };
  on_rollback = [](const auto&, std::uint32_t, const auto& done) {
    done(Answer{.verdict = txn::Verdict::rolled_back, .reason = txn::Reason::requested});
  };
  on_outcome = [](const auto&, const auto&, txn::CallerRole) { return committed; };
  on_list = [](const auto&) { return std::vector<services::TransactionInfo>{}; };
  on_show = [](const auto&) { return std::nullopt; };
  member_addresses[SingleNode::self] = {
      .peer = "10.0.0.1:7401", .client = "10.0.0.1:7400", .http = "10.0.0.1:7480", .name = "vow-1"};
  member_addresses[SingleNode::learner] = {
      .peer = "10.0.0.2:7401", .client = "10.0.0.2:7400", .http = "10.0.0.2:7480"};
}

FakeCoordinator::ApiResult<void> FakeCoordinator::retry(const Xid& xid) {
  admin_actions.push_back("retry " + to_string(xid));
  return admin_result;
}

void FakeCoordinator::force_branch(const wire::ForceBranchRequest& request, services::Callback<void> done) {
  admin_actions.push_back(fmt::format("force {} {} committed={} {}: {}", request.xid, request.branch,
                                      request.committed, request.operator_name, request.reason));
  done(admin_result);
}

void FakeCoordinator::set_members(machine::DeclareMembers declared, services::Callback<void> done) {
  admin_actions.push_back(fmt::format("set voters={} standbys={}", fmt::join(declared.voters, ","),
                                      fmt::join(declared.standbys, ",")));
  done(admin_result);
}

void FakeCoordinator::add_member(NodeId node, const std::string& address, services::Callback<void> done) {
  admin_actions.push_back(fmt::format("add {} peer={}", to_string(node), address));
  done(admin_result);
}

FakeCoordinator::ApiResult<void> FakeCoordinator::transfer_leadership(NodeId to) {
  admin_actions.push_back("transfer " + to_string(to));
  return admin_result;
}

void FakeLoop::stop() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

bool FakeLoop::post(std::function<void(services::Coordinator&)> task) {
  const std::lock_guard lock(mutex_);
  if (rejecting_) return false;
  tasks_.emplace_back(std::move(task));
  wake_.notify_one();
  return true;
}

void FakeLoop::run_on_loop(const std::function<void(FakeCoordinator&)>& task) {
  std::promise<void> done;
  {
    const std::lock_guard lock(mutex_);
    tasks_.emplace_back([&](FakeCoordinator& coordinator) {
      task(coordinator);
      done.set_value();
    });
  }
  wake_.notify_one();
  done.get_future().wait();
}

FakeLoop::Pause::Pause(FakeLoop& loop) {
  std::promise<void> started;
  auto resume = std::make_shared<std::future<void>>(resume_.get_future());
  const bool is_posted = loop.post([&started, resume](services::Coordinator&) {
    started.set_value();
    resume->wait();
  });
  VOW_CHECK(is_posted, "the loop rejected the task");
  started.get_future().wait();
}

std::size_t FakeLoop::queued() {
  const std::lock_guard lock(mutex_);
  return tasks_.size();
}

void FakeLoop::set_rejecting(bool rejecting) {
  const std::lock_guard lock(mutex_);
  rejecting_ = rejecting;
}

void FakeLoop::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return closing_ || !tasks_.empty(); });
    if (tasks_.empty()) return;
    const auto task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    task(coordinator_);
    for (const auto& hook : hooks_) hook();
    lock.lock();
  }
}

}  // namespace vow::http
