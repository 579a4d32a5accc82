// Reserves ports until the process exits, for servers that need their addresses in advance or restart on the
// same port.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "testkit/reserved_port.h"

namespace vow::testing {

inline std::uint16_t free_port() {
  static std::mutex mutex;
  static std::deque<ReservedPort> held;
  const std::lock_guard lock(mutex);
  return held.emplace_back().number();
}

inline std::vector<std::uint16_t> free_ports(std::size_t count) {
  std::vector<std::uint16_t> ports(count);
  for (std::uint16_t& port : ports) port = free_port();
  return ports;
}

}  // namespace vow::testing
