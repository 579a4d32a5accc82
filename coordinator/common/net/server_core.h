// State shared by the I/O threads of a server.
#pragma once

#include <atomic>
#include <cstdint>

#include "coordinator/common/net/server.h"

namespace vow::net {

// A memory limit shared by all connections.
class MemoryBudget {
 public:
  explicit MemoryBudget(std::size_t max_bytes) : max_bytes_(max_bytes) {}
  // Records that a connection's usage changed from `old_bytes` to `new_bytes`. Returns false if the growth
  // exceeds the budget.
  [[nodiscard]] bool update(std::size_t old_bytes, std::size_t new_bytes) {
    const std::size_t sum =
        bytes_.fetch_add(new_bytes - old_bytes, std::memory_order_relaxed) + (new_bytes - old_bytes);
    return new_bytes <= old_bytes || new_bytes <= ServerOptions::guaranteed_bytes || sum <= max_bytes_;
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  const std::size_t max_bytes_;
  std::atomic<std::size_t> bytes_{0};
};

struct ServerCore {
  ServerCore(const ServerOptions& server_options, Service& server_service)
      : options(server_options),
        service(server_service),
        partial(server_options.max_total_partial_bytes),
        unsent(server_options.max_total_unsent_bytes),
        log(options.log, 5, 1'000) {}

  const ServerOptions options;
  Service& service;
  MemoryBudget partial;
  MemoryBudget unsent;
  ThrottledLog log;
};

// A counter with one writer and any number of readers.
class Counter {
 public:
  void add(std::uint64_t n) { value_.store(get() + n, std::memory_order_relaxed); }
  void subtract(std::uint64_t n) { value_.store(get() - n, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t get() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

struct IoStats {
  Counter dropped;
  Counter calls;
  Counter calls_in_flight;
  Counter pauses;
  Counter bytes_in;
  Counter bytes_out;
};

}  // namespace vow::net
