// A cluster of three coordinator processes on loopback.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "examples/order-payment/demo/process.h"

namespace vow::demo {

class Cluster {
 public:
  static constexpr std::size_t size = 3;

  // Starts the nodes, each with the further `flags`, and waits for a leader.
  explicit Cluster(const std::string& dir, const std::vector<std::string>& flags = {},
                   bool with_seata = false);

  void start(std::size_t index) { nodes_[index]->start(); }
  void kill(std::size_t index) { nodes_[index]->kill(); }
  [[nodiscard]] bool is_running(std::size_t index) { return nodes_[index]->is_running(); }
  // Returns the index of the leader, waiting up to a minute for one.
  [[nodiscard]] std::size_t leader() const;
  [[nodiscard]] std::optional<std::size_t> find_leader() const;
  // Returns the number of transactions that are undecided or still in phase two.
  [[nodiscard]] std::size_t unfinished() const;

  // Return the comma-separated client addresses and HTTP addresses.
  [[nodiscard]] std::string addresses() const { return join_addresses(0); }
  [[nodiscard]] std::string http_addresses() const { return join_addresses(2 * size); }
  // Returns both kinds of addresses as a value of VOW_ENDPOINTS, from which each SDK selects its own.
  [[nodiscard]] std::string endpoints() const;
  // Returns the addresses for the raft registry of Seata's client.
  [[nodiscard]] std::string seata_metadata_addresses() const { return join_addresses(4 * size); }
  [[nodiscard]] std::uint16_t http_port(std::size_t index) const { return ports_[2 * size + index]; }
  [[nodiscard]] std::string console(std::size_t index) const {
    return "http://127.0.0.1:" + std::to_string(http_port(index)) + "/";
  }

 private:
  [[nodiscard]] std::string join_addresses(std::size_t offset, const char* separator = ",") const;

  const std::vector<std::uint16_t> ports_;  // all client ports, then peer, HTTP, Seata and metadata ports
  std::array<std::unique_ptr<Process>, size> nodes_;
};

}  // namespace vow::demo
