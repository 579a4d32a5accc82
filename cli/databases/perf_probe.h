// Short disk and network benchmarks for `vow check perf`.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/endpoint.h"
#include "common/base/result.h"
#include "common/rpc/credentials.h"

namespace vow::cli {

struct Latency {
  std::uint64_t count = 0;
  double p50_us = 0;
  double p99_us = 0;
  double per_s = 0;  // sequential operations per second
};

// Summarizes a non-empty, unordered list of durations.
[[nodiscard]] Latency summarize_latency(std::vector<double> microseconds);

// Repeatedly writes and syncs 4 KiB in a temporary file.
[[nodiscard]] Result<Latency, std::string> measure_sync(const std::string& directory,
                                                        std::chrono::milliseconds duration);
// Measures the TCP round trip of a small message to another thread over loopback.
[[nodiscard]] Result<Latency, std::string> measure_loopback(std::chrono::milliseconds duration);
// Measures the call `ping` over one connection to a client port.
[[nodiscard]] Result<Latency, std::string> measure_node(const Endpoint& endpoint,
                                                        const rpc::Credentials& credentials,
                                                        std::chrono::milliseconds duration);

struct Machine {
  unsigned cores = 0;
  std::string clock_source;  // the kernel's clock source; empty if unknown
  bool clock_is_synchronized = false;
  bool disk_is_memory = false;
};
[[nodiscard]] Machine inspect_machine(const std::string& directory);

struct PerfResults {
  Machine machine;
  Latency sync;
  Latency loopback;
  std::optional<Latency> node;
};
// Returns estimates of latency and throughput, and names the bottleneck.
[[nodiscard]] std::vector<std::string> estimates(const PerfResults& results);
// Returns the problems found, if any.
[[nodiscard]] std::vector<std::string> warnings(const PerfResults& results);

}  // namespace vow::cli
