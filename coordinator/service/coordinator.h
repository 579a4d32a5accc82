// The coordinator of one node, as the protocol front ends see it: its services and its role in the cluster.
// It is used only on the node's event loop. Other threads reach it through a Loop.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "coordinator/node/task_queue.h"
#include "coordinator/service/types/interfaces.h"

namespace vow::node {
class Node;
}

namespace vow::services {

class Coordinator {
 public:
  virtual ~Coordinator() = default;

  // A service may end with the current role, so callers must not keep these references beyond their task.
  [[nodiscard]] virtual TxnApi& transactions() = 0;
  [[nodiscard]] virtual StatusApi& status() = 0;
  // These require is_leader(). For API calls, the annotation `leader_only` in thrift/client.thrift ensures
  // it.
  [[nodiscard]] virtual SessionApi& sessions() = 0;
  [[nodiscard]] virtual RegisteredApi& registered() = 0;
  [[nodiscard]] virtual SagaApi& sagas() = 0;
  [[nodiscard]] virtual SagaStartApi& saga_starts() = 0;
  [[nodiscard]] virtual LockApi& locks() = 0;
  [[nodiscard]] virtual HoldApi& holds() = 0;
  [[nodiscard]] virtual AdminApi& admin() = 0;
  [[nodiscard]] virtual RestoreApi& restore() = 0;
  [[nodiscard]] virtual AccessApi& access() = 0;

  // Returns true if the node is the leader and has applied an entry of its own term.
  [[nodiscard]] virtual bool is_leader() const = 0;
  // Returns the error for a request that needs the leader. It names the leader if one is known.
  [[nodiscard]] virtual Error not_leader_error() const = 0;
  // Returns the limit, its value and the remedy for the verdict `overloaded` that a request has just
  // received.
  [[nodiscard]] virtual std::string describe_overload() const = 0;
  // Returns the error with which a branch of the transaction has refused, or null.
  [[nodiscard]] virtual std::shared_ptr<const txn::Refusal> find_refusal(const txn::Xid& xid) const = 0;
  // Returns the leader's addresses, which are empty if no leader is known.
  [[nodiscard]] virtual MemberAddresses leader() const = 0;
  [[nodiscard]] virtual std::map<NodeId, MemberAddresses> members() const = 0;
  [[nodiscard]] virtual const node::Node& node() const = 0;
};

// Interface through which other threads reach the coordinator.
class Loop {
 public:
  virtual ~Loop() = default;
  // Schedules `task` on the loop, in FIFO order. Returns false, and never runs the task, if the queue is full
  // or the loop has stopped.
  [[nodiscard]] virtual bool post(std::function<void(Coordinator&)> task) = 0;
  // Schedules a client's task, whose steps run after the earlier tasks of the same origin. The caller must
  // bound the number of these tasks, as the CallBudget does for calls. Returns false as post() does.
  // By default, a loop runs all steps together.
  using Step = std::function<node::TaskProgress(Coordinator&)>;
  [[nodiscard]] virtual bool post_steps(const node::TaskOrigin& /*origin*/, Step step) {
    return post([step = std::move(step)](Coordinator& coordinator) {
      while (!step(coordinator).is_finished) continue;
    });
  }
  // Registers a hook that runs at the end of each loop iteration, e.g. to flush responses. Must be called
  // before the loop starts.
  virtual void on_iteration_end(std::function<void()> hook) = 0;
};

}  // namespace vow::services
