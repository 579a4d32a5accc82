// Ports for servers that must know each other's before they start, or that start again at the same one. They
// are this process's until it ends.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "participant-sdk/testing/reserved_port.h"

namespace vow::testing {

inline std::uint16_t free_port() {
  static std::mutex mutex;
  static std::deque<HeldPort> held;
  const std::lock_guard lock(mutex);
  return held.emplace_back().number();
}

inline std::vector<std::uint16_t> free_ports(std::size_t count) {
  std::vector<std::uint16_t> ports(count);
  for (std::uint16_t& port : ports) port = free_port();
  return ports;
}

}  // namespace vow::testing
