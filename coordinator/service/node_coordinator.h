// The coordinator of a node: the replicated state, and a Leader while the node leads.
//
//            leads, and an entry of its own term is applied
//   follower ────────────────────────────────────────────────▶ leading
//            ◀────────────────────────────────────────────────
//            another term, or it leads no longer
//
// Its owner is the loop or the simulator. It calls wake() before it passes events to the node, tick() when
// time has passed, and turn() when it has passed on all events.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "coordinator/service/coordinator.h"
#include "coordinator/service/leader/leader.h"
#include "coordinator/service/status/status_service.h"
#include "coordinator/service/txn/follower_txn_service.h"

namespace vow::services {

struct CoordinatorOptions {
  LeaderOptions leader;
  MemberAddresses own_addresses;
  std::size_t history_max = 100'000;
};

class NodeCoordinator final : public Coordinator {
 public:
  NodeCoordinator(const CoordinatorOptions& options, Replica& replica, Random random);
  // Sets the node that carries the replica. To be called before anything else.
  void attach(node::Node& node) { local_.node = &node; }

  // To be called before the loop starts.
  void set_own_addresses(const MemberAddresses& own) { options_.own_addresses = own; }
  void set_step_caller(StepCaller& caller) { options_.leader.step_caller = &caller; }
  void set_history(History& history) { local_.history = &history; }
  // `warn` is called on the loop with sentences for the log that people should read.
  void on_warning(std::function<void(const std::string&)> warn) { warn_ = std::move(warn); }

  void wake(txn::Moment now);
  void tick();
  // Lets the node take turns until there is nothing to do but wait. True if it should be called again soon,
  // even if nothing happens.
  bool turn();
  // A peer says where it can be reached.
  void described(NodeId node, const MemberAddresses& addresses);
  // The node is about to shut down: it begins nothing new, and another node should lead. True while something
  // is left to do: the node still leads although another could, or somebody waits for an answer.
  bool drain();

  TxnApi& transactions() override {
    if (leading_) return leading_->transactions();
    return follower_transactions_;
  }
  StatusService& status() override { return status_; }
  SessionApi& sessions() override { return require_leader().sessions(); }
  SagaApi& sagas() override { return require_leader().sagas(); }
  LockApi& locks() override { return require_leader().locks(); }
  AdminApi& admin() override { return require_leader().admin(); }
  bool is_leading() const override { return leading_ != nullptr; }
  Problem not_leading() const override { return local_.not_leading(); }
  MemberAddresses leader() const override { return local_.leader(); }
  std::map<NodeId, MemberAddresses> members() const override { return machine().members(); }
  const node::Node& node() const override { return *local_.node; }

  [[nodiscard]] const StatusService& status() const { return status_; }
  [[nodiscard]] const Leader* leading() const { return leading_.get(); }
  [[nodiscard]] const machine::Machine& machine() const { return local_.machine(); }
  void check_invariants() const;

 private:
  [[nodiscard]] Leader& require_leader();
  void follow_leadership();
  // True once the clock of a new term can begin.
  [[nodiscard]] bool has_true_time(Term term);
  void give_way();
  void keep_time();
  // Hands over to the voter that has replicated the most. False if there is none.
  bool hand_over();

  CoordinatorOptions options_;
  Random random_;
  NodeContext local_;
  std::unique_ptr<Leader> leading_;
  FollowerTxnService follower_transactions_{local_};
  StatusService status_{local_, leading_};
  std::uint64_t handed_over_at_ms_ = 0;
  std::uint64_t followed_at_ms_ = 0;  // when this node was last seen not to lead
  Term time_set_in_;                  // the term in which this node, as leader, sets back the log's time
  LimitWatch limit_watch_;
  std::function<void(const std::string&)> warn_ = [](const std::string&) {};
};

}  // namespace vow::services
