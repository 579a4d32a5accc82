// The tasks that wait for the event loop. Clients take turns. Within a client's turn, its connections
// alternate after each step, because many processes can share a principal or an address. The tasks of one
// connection run in order.
//
// A turn ends after one time slice, so a client's backlog delays another client by at most a slice in each
// round. A request can be cheap to execute but expensive to apply, and all clients wait behind it in the log.
// While applying is behind, a turn is therefore also limited in bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>

namespace vow::node {

// The result of one step of a task. The loop can yield only between steps.
struct TaskProgress {
  std::size_t request_bytes = 0;  // of the request that the step executed
  bool is_finished = true;
};

// The sender of a task.
struct TaskOrigin {
  std::string client{};
  std::uint64_t connection = 0;
};

class TaskQueue {
 public:
  // Executes the next step of a task.
  using Step = std::function<TaskProgress()>;

  // The request bytes that a client may execute in each round while applying is behind, on average.
  static constexpr std::size_t throttled_turn_bytes = 64u << 10;

  TaskQueue(std::uint64_t slice_ms, std::function<std::uint64_t()> now_ms)
      : slice_ms_(slice_ms), now_ms_(std::move(now_ms)) {}

  void push(const TaskOrigin& origin, Step task);
  // Continues the round until every client has had a turn, or a slice has passed. The last turn may take
  // another slice.
  void run(bool is_throttled);
  [[nodiscard]] bool empty() const { return size_ == 0; }

 private:
  using TasksByConnection = std::map<std::uint64_t, std::list<Step>>;
  struct Client {
    TasksByConnection tasks;                          // has no empty list
    std::list<TasksByConnection::iterator> rotation;  // the connections, in the order of their next steps
    std::size_t debt_bytes = 0;  // executed in throttled turns, and not yet offset by later ones
  };

  void run_turn(Client& client, bool is_throttled);
  TaskProgress run_step(Client& client);

  const std::uint64_t slice_ms_;
  const std::function<std::uint64_t()> now_ms_;
  std::map<std::string, Client> clients_;  // those with tasks or debt, in the order of their turns
  std::string last_served_;
  std::size_t size_ = 0;
};

}  // namespace vow::node
