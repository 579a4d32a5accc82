// Compares two implementations of a transaction by alternating between them, so that both see the same
// machine conditions.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "bench/commit_load.h"

namespace vow::bench {

// Cumulative CPU time and sync counts.
struct Usage {
  double local_s = 0;
  double servers_s = 0;
  std::uint64_t database_syncs = 0;
  std::uint64_t coordinator_syncs = 0;
};

// Runs a thread's transaction number `index` and returns once it has committed.
using Transactions = std::function<void(std::size_t thread, std::uint64_t index)>;

struct Side {
  Transactions transact;
  std::function<Usage()> usage;
};

struct Stats {
  double per_second = 0;
  double p50 = 0;  // microseconds
  double p99 = 0;
  double p999 = 0;
};

struct ComparisonResult {
  Stats with_vow;
  Stats bare;
  double ratio = 0;  // median throughput ratio over all rounds
  double p50_ratio = 0;
  double lowest = 0;  // range of the ratios
  double highest = 0;
};

// Measures both sides in each round, alternating which runs first.
[[nodiscard]] ComparisonResult compare(const Side& vow_side, const Side& bare, std::size_t threads,
                                       std::size_t rounds, std::chrono::milliseconds interval);

// The cost per transaction.
struct Cost {
  double local_us = 0;
  double servers_us = 0;
  double database_syncs = 0;
  double coordinator_syncs = 0;
};
[[nodiscard]] Cost measure_cost(const Side& side, std::size_t threads, std::chrono::milliseconds length);

}  // namespace vow::bench
