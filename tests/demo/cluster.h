// A cluster of three coordinator processes on loopback.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/demo/process.h"

namespace vow::demo {

class Cluster {
 public:
  static constexpr std::size_t size = 3;

  // Starts the nodes and waits for a leader.
  explicit Cluster(const std::string& folder);

  void start(std::size_t nth) { nodes_[nth]->start(); }
  void kill(std::size_t nth) { nodes_[nth]->kill(); }
  [[nodiscard]] bool is_running(std::size_t nth) { return nodes_[nth]->is_running(); }
  // Returns the index of the leader, waiting up to a minute for one.
  [[nodiscard]] std::size_t leader() const;
  [[nodiscard]] std::optional<std::size_t> leader_now() const;
  // Returns the number of transactions that are undecided or still in phase two.
  [[nodiscard]] std::size_t unfinished() const;

  // Return the comma-separated client addresses and HTTP addresses.
  [[nodiscard]] std::string addresses() const { return joined(0); }
  [[nodiscard]] std::string http_addresses() const { return joined(2 * size); }
  [[nodiscard]] std::uint16_t http_port(std::size_t nth) const { return ports_[2 * size + nth]; }
  [[nodiscard]] std::string console(std::size_t nth) const {
    return "http://127.0.0.1:" + std::to_string(http_port(nth)) + "/";
  }

 private:
  [[nodiscard]] std::string joined(std::size_t from) const;

  const std::vector<std::uint16_t> ports_;  // all client ports, then peer ports, then HTTP ports
  std::array<std::unique_ptr<Process>, size> nodes_;
};

}  // namespace vow::demo
