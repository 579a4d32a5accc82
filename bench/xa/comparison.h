// Compares two implementations of a transaction by alternating between them, so that both see the same
// machine conditions.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "bench/commit_load.h"

namespace vow::bench {

// Named counters, such as CPU time and round trips, in the order in which they are reported.
using Usage = std::vector<std::pair<std::string, double>>;

// Runs a thread's transaction number `index` and returns once both databases have committed it.
using Transactions = std::function<void(std::size_t thread, std::uint64_t index)>;

struct Side {
  Transactions transact;
  std::function<Usage()> usage;  // returns cumulative values
  std::function<void()> verify;  // called after each interval, when no transaction is running
};

struct Stats {
  double per_second = 0;
  double p50 = 0;  // microseconds
  double p99 = 0;
  double p999 = 0;
};

struct ComparisonResult {
  Stats with_vow;
  Stats floor;
  double ratio = 0;  // median throughput ratio over all rounds
  double p50_ratio = 0;
  double lowest = 0;  // range of the ratios
  double highest = 0;
};

// Measures both sides in each round, alternating which runs first.
[[nodiscard]] ComparisonResult compare(const Side& vow_side, const Side& floor_side, std::size_t threads,
                                       std::size_t rounds, std::chrono::milliseconds interval);

// Returns the usage per transaction.
[[nodiscard]] Usage measure_cost(const Side& side, std::size_t threads, std::chrono::milliseconds length);

}  // namespace vow::bench
