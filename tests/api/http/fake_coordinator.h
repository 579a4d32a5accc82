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
  using Answer = txn::Answer;
  using Xid = txn::Xid;
  template <class T>
  using Told = Result<T, services::Problem>;

  static Xid some_xid();
  static constexpr Answer committed{txn::Verdict::committed, txn::Reason::none, 0};

  // Scripted behavior. Modify it only on the loop.
  On<std::vector<services::TransactionShown>(const services::TransactionFilter&)> on_list;
  On<std::optional<services::TransactionShown>(Xid)> on_show;
  std::vector<services::SessionShown> sessions_shown;
  std::vector<services::ResourceShown> resources_shown;
  std::vector<services::Metric> metrics_shown;
  std::vector<services::Check> checks_shown;
  std::map<NodeId, services::MemberAddresses> members_shown;
  bool leading = true;
  // Descriptions of the admin actions received, and the result returned for each.
  std::vector<std::string> acts;
  Told<void> act_answer;
  LoneNode lone_node;

  FakeCoordinator();

  std::vector<services::TransactionShown> list_transactions(
      const services::TransactionFilter& filter) const override {
    return on_list(filter);
  }
  std::optional<services::TransactionShown> show(const Xid& xid) const override { return on_show(xid); }
  std::vector<services::SessionShown> list_sessions() const override { return sessions_shown; }
  std::vector<services::ResourceShown> list_resources() const override { return resources_shown; }
  const node::Node& node() const override { return lone_node.node(); }
  bool is_leading() const override { return leading; }
  services::MemberAddresses leader() const override {
    const auto at = members_shown.find(lone_node.node().raft().leadership().leader);
    return at == members_shown.end() ? services::MemberAddresses() : at->second;
  }
  std::map<NodeId, services::MemberAddresses> members() const override { return members_shown; }
  std::vector<services::Metric> metrics() const override { return metrics_shown; }
  std::vector<services::Check> checks() const override { return checks_shown; }

  Told<void> retry(const Xid& xid) override;
  void force(const Xid& xid, txn::BranchName branch, bool is_committed, services::OperatorWord word,
             services::Done<void> done) override;
  void add_member(NodeId node, services::MemberAddresses addresses, services::Done<void> done) override;
  void promote_member(NodeId node, services::Done<void> done) override;
  void remove_member(NodeId node, services::Done<void> done) override;
  Told<void> transfer_leadership(NodeId to) override;
};

// Runs tasks on a real thread.
class FakeLoop final : public services::Loop {
 public:
  FakeLoop() : thread_([this] { run(); }) {}
  ~FakeLoop() override;

  bool post(std::function<void(services::Coordinator&)> task) override;
  void at_turn_end(std::function<void()>) override {}

  // Runs `task` on the loop and waits for it.
  void with(const std::function<void(FakeCoordinator&)>& act);
  // Blocks the loop for the lifetime of this object.
  class Pause {
   public:
    explicit Pause(FakeLoop& loop);
    ~Pause() { go_on_.set_value(); }

   private:
    std::promise<void> go_on_;
  };
  // Returns the number of queued tasks.
  [[nodiscard]] std::size_t waiting();
  // Makes post() fail.
  void refuse_everything(bool refuses);

 private:
  void run();

  FakeCoordinator coordinator_;  // loop only
  std::mutex mutex_;             // guards what follows
  std::condition_variable wake_;
  std::deque<std::function<void(FakeCoordinator&)>> tasks_;
  bool refuses_ = false;
  bool closing_ = false;
  std::thread thread_;
};

}  // namespace vow::http
