// The event loop: one thread that owns a node, supplies its inputs and runs its iterations.
//
// Other threads access the node by posting tasks. An iteration handles all disk events and peer messages, but
// runs tasks and applies commands only for a time slice each. The rest waits for the next iteration, so no
// backlog delays a tick or a heartbeat.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "coordinator/node/node.h"
#include "coordinator/node/task_queue.h"

namespace vow::node {

class Runner {
 public:
  using Task = std::function<void(Node&)>;
  struct Options {
    std::chrono::milliseconds tick{100};
    std::size_t max_requests = 65'536;  // for post() and for deliver()
    std::uint64_t slice_ms = 2;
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
    // Called after `process`. Returns the delay after which an iteration is needed even without an event or a
    // tick.
    std::function<std::optional<std::uint64_t>()> timer_delay_ms = [] { return std::nullopt; };
  };

  explicit Runner(const Options& options) : Runner(options, Hooks{}) {}
  Runner(const Options& options, Hooks hooks);
  ~Runner() { stop(); }
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;

  // Starts the loop. The node's disk may call report() before this call.
  void start(std::unique_ptr<Node> node);
  // Stops the loop and destroys the node. Queued tasks are dropped.
  void stop();

  // Schedules `task` on the loop. Returns false and drops the task if the queue is full or the loop stopped.
  [[nodiscard]] bool post(Task task);
  // Schedules a task of `origin`, after its earlier ones. The caller must bound the number of these tasks.
  // Returns false and drops the task if the loop stopped.
  [[nodiscard]] bool post_steps(TaskOrigin origin, TaskQueue::Step task);
  // Queues peer messages. Returns false and drops them if their queue is full or the loop stopped.
  [[nodiscard]] bool deliver(std::vector<PeerMessage> messages);
  // Queues a disk event. Never fails, because their number is inherently bounded.
  void report(DiskEvent event);

  // Returns the error with which the node stopped itself, if any.
  [[nodiscard]] std::optional<storage::Error> stopped() const;

 private:
  using Clock = std::chrono::steady_clock;
  struct Inputs {
    std::vector<DiskEvent> events;
    std::vector<PeerMessage> messages;
    std::vector<std::pair<TaskOrigin, TaskQueue::Step>> tasks;

    [[nodiscard]] bool empty() const { return events.empty() && messages.empty() && tasks.empty(); }
  };

  void run();
  // Waits until an iteration is needed, and takes its inputs. Returns false if the loop must stop.
  [[nodiscard]] bool await_inputs(Inputs& inputs, bool has_more, Clock::time_point wake_at);
  // Consumes the inputs. Returns true if work remains for another iteration.
  [[nodiscard]] bool run_iteration(Inputs& inputs);

  const Options options_;
  const Hooks hooks_;
  std::atomic<std::size_t> pending_requests_{0};  // tasks of post() that have not run

  // Accessed only by the loop.
  std::unique_ptr<Node> node_;
  TaskQueue tasks_;
  Clock::time_point next_tick_;

  mutable std::mutex mutex_;  // guards the fields below
  std::condition_variable wake_;
  Inputs inputs_;
  bool closing_ = false;
  std::optional<storage::Error> stopped_;

  std::thread loop_;
};

}  // namespace vow::node
