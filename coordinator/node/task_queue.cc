#include "coordinator/node/task_queue.h"

#include <algorithm>
#include <utility>

namespace vow::node {

void TaskQueue::push(const TaskOrigin& origin, Step task) {
  Client& client = clients_[origin.client];
  const auto [connection, is_new] = client.tasks.try_emplace(origin.connection);
  if (is_new) client.rotation.push_back(connection);

  connection->second.push_back(std::move(task));
  ++size_;
}

void TaskQueue::run(bool is_throttled) {
  const std::uint64_t end_ms = now_ms_() + slice_ms_;

  for (std::size_t turns = clients_.size(); turns > 0; --turns) {
    auto next = clients_.upper_bound(last_served_);
    if (next == clients_.end()) next = clients_.begin();
    last_served_ = next->first;

    Client& client = next->second;
    run_turn(client, is_throttled);
    if (client.tasks.empty() && client.debt_bytes == 0) clients_.erase(next);

    if (now_ms_() >= end_ms) return;
  }
}

void TaskQueue::run_turn(Client& client, bool is_throttled) {
  // Each turn has a whole slice. Otherwise a client could leave only the end of each slice to its successor.
  const std::uint64_t end_ms = now_ms_() + slice_ms_;
  if (!is_throttled) client.debt_bytes = 0;

  while (!client.tasks.empty() && client.debt_bytes < throttled_turn_bytes) {
    const TaskProgress progress = run_step(client);
    if (is_throttled) client.debt_bytes += progress.request_bytes;
    if (now_ms_() >= end_ms) break;
  }

  // The remaining debt of a large request makes the client skip turns.
  client.debt_bytes -= std::min(client.debt_bytes, throttled_turn_bytes);
}

TaskProgress TaskQueue::run_step(Client& client) {
  const auto connection = client.rotation.front();
  std::list<Step>& tasks = connection->second;
  const TaskProgress progress = tasks.front()();
  if (progress.is_finished) {
    tasks.pop_front();
    --size_;
  }

  if (tasks.empty()) {
    client.rotation.pop_front();
    client.tasks.erase(connection);
  } else {
    client.rotation.splice(client.rotation.end(), client.rotation, client.rotation.begin());
  }
  return progress;
}

}  // namespace vow::node
