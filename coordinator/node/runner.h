// The event loop: one thread that owns a node, supplies its inputs and runs its iterations.
//
// Other threads access the node by posting tasks. The task queue is bounded, and post() fails immediately
// when it is full. Disk events and ticks are always accepted, because their number is inherently bounded.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "coordinator/node/node.h"

namespace vow::node {

class Runner {
 public:
  using Task = std::function<void(Node&)>;
  struct Options {
    std::chrono::milliseconds tick{100};
    std::size_t max_requests = 65'536;
  };
  // The loop's calls into the node. Layers built on top of the node replace them.
  struct Hooks {
    // Called before the node receives its inputs.
    std::function<void(Node&)> wake = [](Node&) {};
    std::function<void(Node&)> tick = [](Node& node) { node.tick(); };
    // Called after the node has received its inputs. Returns true to request another iteration immediately.
    std::function<bool(Node&)> process = [](Node& node) {
      node.process();
      return false;
    };
    // Called after `process`. Returns the delay after which an iteration is needed even without an event or a tick.
    std::function<std::optional<std::uint64_t>()> timer_delay_ms = [] { return std::nullopt; };
  };

  explicit Runner(const Options& options) : Runner(options, Hooks{}) {}
  Runner(const Options& options, Hooks hooks) : options_(options), hooks_(std::move(hooks)) {}
  ~Runner() { stop(); }
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;

  // Starts the loop. The node's disk may call report() before this call.
  void start(std::unique_ptr<Node> node);
  // Stops the loop and destroys the node. Queued tasks are dropped.
  void stop();

  // Schedules `task` on the loop. Returns false and drops the task if the queue is full or the loop stopped.
  [[nodiscard]] bool post(Task task);
  // Queues a disk event. Never fails.
  void report(DiskEvent event);

  // Returns the error with which the node stopped itself, if any.
  [[nodiscard]] std::optional<storage::Error> stopped() const;

 private:
  void run();

  const Options options_;
  const Hooks hooks_;
  std::unique_ptr<Node> node_;  // accessed only by the loop

  mutable std::mutex mutex_;  // guards the fields below
  std::condition_variable wake_;
  std::vector<Task> tasks_;
  std::vector<DiskEvent> events_;
  bool closing_ = false;
  std::optional<storage::Error> stopped_;

  std::thread loop_;
};

}  // namespace vow::node
