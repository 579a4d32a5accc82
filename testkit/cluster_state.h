// The state shared by a cluster and its clients, which may outlive the cluster.
#pragma once

#include <chrono>
#include <mutex>
#include <set>

#include "participant-sdk/cpp/support/test_hooks.h"
#include "testkit/faults.h"
#include "testkit/timers.h"
#include "testkit/virtual_clock.h"

namespace vow::testing {

// Thread-safe.
class ClusterState {
 public:
  [[nodiscard]] VirtualClock& clock() { return clock_; }
  [[nodiscard]] Faults& faults() { return faults_; }
  [[nodiscard]] Timers& timers() { return timers_; }

  // Registers a client until remove().
  void add(sdk::ProbeTarget& client) {
    const std::lock_guard lock(mutex_);
    clients_.insert(&client);
  }
  void remove(sdk::ProbeTarget& client) {
    const std::lock_guard lock(mutex_);
    clients_.erase(&client);
  }
  // Calls `task` for each client that has not crashed. Clients cannot be destroyed meanwhile.
  template <class Task>
  void for_each_client(Task task) {
    const std::lock_guard lock(mutex_);
    for (sdk::ProbeTarget* const client : clients_) {
      if (!client->is_dead()) task(*client);
    }
  }

  void advance(std::chrono::milliseconds time) {
    clock_.advance(time);
    timers_.time_jumped();
    for_each_client([](sdk::ProbeTarget& client) { client.time_jumped(); });
  }

 private:
  VirtualClock clock_;
  Faults faults_;
  Timers timers_{clock_};
  std::mutex mutex_;  // guards the members below
  std::set<sdk::ProbeTarget*> clients_;
};

}  // namespace vow::testing
