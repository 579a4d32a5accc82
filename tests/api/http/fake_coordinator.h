// A scripted coordinator and the loop that runs it.
#pragma once

#include <condition_variable>
#include <deque>
#include <future>
#include <mutex>
#include <thread>

#include "coordinator/service/coordinator.h"
#include "tests/api/http/single_node.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::http {

class FakeCoordinator final : public testing::ScriptedCoordinator {
 public:
  template <class Signature>
  using On = std::function<Signature>;
  using Answer = txn::Response;
  using Xid = txn::Xid;
  template <class T>
  using ApiResult = Result<T, services::Error>;

  static Xid some_xid();
  static constexpr Answer committed{txn::Verdict::committed, txn::Reason::none, 0};

  // Scripted behavior. Modify it only on the loop.
  On<std::vector<services::TransactionInfo>(const services::TransactionFilter&)> on_list;
  On<std::optional<services::TransactionInfo>(Xid)> on_show;
  std::vector<services::SessionInfo> session_list;
  std::vector<services::ResourceInfo> resource_list;
  std::vector<Metric> metric_list;
  std::vector<services::Check> check_list;
  std::map<NodeId, services::MemberAddresses> member_addresses;
  bool leading = true;
  // Descriptions of the admin actions received, and the result returned for each.
  std::vector<std::string> admin_actions;
  ApiResult<void> admin_result;
  SingleNode single_node;

  FakeCoordinator();

  services::Page<services::TransactionInfo> list_transactions(
      const services::TransactionFilter& filter) const override {
    return {on_list(filter)};
  }
  std::optional<services::TransactionInfo> show(const Xid& xid) const override { return on_show(xid); }
  std::vector<services::SessionInfo> list_sessions() const override { return session_list; }
  std::vector<services::ResourceInfo> list_resources() const override { return resource_list; }
  const node::Node& node() const override { return single_node.node(); }
  bool is_leader() const override { return leading; }
  services::MemberAddresses leader() const override {
    const auto it = member_addresses.find(single_node.node().raft().leadership().leader);
    return it == member_addresses.end() ? services::MemberAddresses() : it->second;
  }
  std::map<NodeId, services::MemberAddresses> members() const override { return member_addresses; }
  std::vector<Metric> metrics() const override { return metric_list; }
  std::vector<services::Check> checks() const override { return check_list; }

  ApiResult<void> retry(const Xid& xid) override;
  void force_branch(const wire::ForceBranchRequest& request, services::Callback<void> done) override;
  void set_members(machine::DeclareMembers declared, services::Callback<void> done) override;
  void add_member(NodeId node, const std::string& address, services::Callback<void> done) override;
  ApiResult<void> transfer_leadership(NodeId to) override;
};

// Runs tasks on a real thread.
class FakeLoop final : public services::Loop {
 public:
  FakeLoop() : thread_([this] { run(); }) {}
  ~FakeLoop() override { stop(); }
  // Runs the queued tasks and joins the thread.
  void stop();

  bool post(std::function<void(services::Coordinator&)> task) override;
  // Each task is an iteration.
  void on_iteration_end(std::function<void()> hook) override { hooks_.push_back(std::move(hook)); }

  // Runs `task` on the loop and waits for it.
  void run_on_loop(const std::function<void(FakeCoordinator&)>& task);
  // Blocks the loop for the lifetime of this object.
  class Pause {
   public:
    explicit Pause(FakeLoop& loop);
    ~Pause() { resume_.set_value(); }

   private:
    std::promise<void> resume_;
  };
  // Returns the number of queued tasks.
  [[nodiscard]] std::size_t queued();
  // Makes post() fail.
  void set_rejecting(bool rejecting);

 private:
  void run();

  FakeCoordinator coordinator_;  // loop only
  std::vector<std::function<void()>> hooks_;
  std::mutex mutex_;  // guards what follows
  std::condition_variable wake_;
  std::deque<std::function<void(FakeCoordinator&)>> tasks_;
  bool rejecting_ = false;
  bool closing_ = false;
  std::thread thread_;
};

}  // namespace vow::http
