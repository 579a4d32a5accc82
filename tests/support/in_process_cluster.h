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

class CellInProcess {
 public:
  using Adjust = std::function<void(server::ServeConfig&)>;
  // Creates temporary data directories in `directory`. Throws if the cluster does not start.
  CellInProcess(
      std::size_t nodes, const std::string& directory, const Adjust& adjust = [](server::ServeConfig&) {});
  ~CellInProcess();

  // Waits for a leader that is ready to serve.
  [[nodiscard]] server::NodeProcess& leader();
  [[nodiscard]] std::uint16_t leader_port();
  // Returns the client addresses of all nodes, which stay the same across restarts.
  [[nodiscard]] std::vector<std::string> addresses() const;
  // Stops the leader without draining, and returns its index for start().
  [[nodiscard]] std::size_t stop_leader();
  void stop(std::size_t nth) { nodes_[nth].reset(); }
  void start(std::size_t nth);
  // Restarts the node of a single-node cluster and returns the time until it serves as leader.
  double restart_ms();

  struct Figures {
    std::uint64_t records = 0;  // log commands applied by the leader
    std::uint64_t record_bytes = 0;
    std::uint64_t log_syncs = 0;  // on the leader
    std::uint64_t unfinished = 0;
    std::uint64_t finished = 0;
    std::uint64_t votes = 0;
    std::uint64_t snapshot_index = 0;
  };
  [[nodiscard]] Figures figures();
  // Runs `task` on the leader's loop and waits for it.
  void on_loop(const std::function<void(services::Coordinator&)>& task);

 private:
  [[nodiscard]] server::ServeConfig config_of(std::size_t nth) const;

  std::string directory_;
  Adjust adjust_;
  std::vector<std::uint16_t> ports_;  // peer and client port of each node
  std::vector<std::unique_ptr<server::NodeProcess>> nodes_;
  std::atomic<bool> never_{false};
};

}  // namespace vow::testing
