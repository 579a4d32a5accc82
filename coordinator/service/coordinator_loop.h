// The thread that runs a node and its coordinator: a node::Runner with the coordinator's work in each
// iteration.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "coordinator/node/runner.h"
#include "coordinator/service/node_coordinator.h"

namespace vow::services {

// Reads the system clocks. The monotonic clock includes time spent in suspend.
[[nodiscard]] txn::ClockTime read_clocks();

class CoordinatorLoop final : public Loop {
 public:
  CoordinatorLoop(const node::Runner::Options& options, NodeCoordinator& coordinator,
                  std::function<txn::ClockTime()> clock = read_clocks);

  // Starts the thread. Before that, the runner only collects disk reports and posted tasks.
  void start(std::unique_ptr<node::Node> node);
  // Stops the thread and destroys the node.
  void stop() { runner_.stop(); }

  [[nodiscard]] bool post(std::function<void(Coordinator&)> task) override;
  [[nodiscard]] bool post_steps(const node::TaskOrigin& origin, Step step) override;
  void on_iteration_end(std::function<void()> hook) override { hooks_.push_back(std::move(hook)); }
  // Forwards a disk event to the node.
  void report(node::DiskEvent event) { runner_.report(std::move(event)); }
  // Forwards peer messages to the node. Returns false and drops the messages if the queue is full.
  [[nodiscard]] bool deliver(std::vector<node::PeerMessage> messages) {
    return runner_.deliver(std::move(messages));
  }

  // Returns the fatal error that stopped the node, if any.
  [[nodiscard]] std::optional<storage::Error> fatal_error() const { return runner_.stopped(); }

 private:
  [[nodiscard]] node::Runner::Hooks make_hooks();

  NodeCoordinator& coordinator_;
  const std::function<txn::ClockTime()> clock_;
  std::vector<std::function<void()>> hooks_;
  node::Runner runner_;
};

}  // namespace vow::services
