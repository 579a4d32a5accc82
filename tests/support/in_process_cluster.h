// An in-process cluster of real nodes, each with its own data directory.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/server/node_process.h"

namespace vow::testing {

class InProcessCluster {
 public:
  using Adjust = std::function<void(server::ServeConfig&)>;
  // Creates temporary data directories in `directory`. Throws if the cluster does not start.
  InProcessCluster(
      std::size_t nodes, const std::string& directory, const Adjust& adjust = [](server::ServeConfig&) {});
  ~InProcessCluster();

  // Waits for a leader that is ready to serve.
  [[nodiscard]] server::NodeProcess& leader();
  [[nodiscard]] std::uint16_t leader_port();
  // The node must be running.
  [[nodiscard]] server::NodeProcess& node(std::size_t index) { return *nodes_[index]; }
  // Returns the client addresses of all nodes, which stay the same across restarts.
  [[nodiscard]] std::vector<std::string> addresses() const;
  [[nodiscard]] std::string data_directory(std::size_t index) const { return node_config(index).node.data; }
  [[nodiscard]] std::string peer_address(std::size_t index) const {
    return to_string(node_config(index).peer.listen);
  }
  // Stops the leader without draining, and returns its index for start().
  [[nodiscard]] std::size_t stop_leader();
  void stop(std::size_t index) { nodes_[index].reset(); }
  void start(std::size_t index);
  // Restarts the node of a single-node cluster and returns the time until it serves as leader.
  double restart_ms();

  struct Stats {
    std::uint64_t records = 0;  // log commands applied by the leader
    std::uint64_t record_bytes = 0;
    std::uint64_t log_syncs = 0;  // on the leader
    std::uint64_t unfinished = 0;
    std::uint64_t finished = 0;
    std::uint64_t votes = 0;
    std::uint64_t snapshot_index = 0;
  };
  [[nodiscard]] Stats stats();
  // Runs `task` on the leader's loop and waits for it.
  void on_loop(const std::function<void(services::Coordinator&)>& task);

 private:
  [[nodiscard]] server::ServeConfig node_config(std::size_t index) const;

  std::string directory_;
  Adjust adjust_;
  std::vector<std::uint16_t> ports_;  // peer and client port of each node
  std::vector<std::unique_ptr<server::NodeProcess>> nodes_;
  std::atomic<bool> never_stop_{false};
};

}  // namespace vow::testing
