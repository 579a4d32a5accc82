// A delay between hosts, for servers that run on loopback.
//
// Each server is behind a proxy that holds its responses for the round-trip time. A proxy is a process, so its
// CPU time and system calls count for neither party. It needs no privileges, unlike the kernel's netem.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <vector>

#include <sys/types.h>

namespace vow::bench {

class Network {
 public:
  // If `round_trip` is zero, connections are direct, and can never be delayed.
  explicit Network(std::chrono::microseconds round_trip = {});
  ~Network();
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  [[nodiscard]] std::chrono::microseconds round_trip() const { return round_trip_; }
  // Applies to existing connections too.
  void set_round_trip(std::chrono::microseconds round_trip) { round_trip_ = round_trip; }

  // Returns the port to which the clients of a server connect. The calling thread must outlive the connections.
  [[nodiscard]] std::uint16_t route_to(std::uint16_t server_port);

 private:
  const bool is_direct_;
  std::atomic<std::chrono::microseconds>& round_trip_;  // shared with the proxies
  std::vector<pid_t> proxies_;
};

}  // namespace vow::bench
