// Compares two implementations of a transaction by alternating between them, so that both see the same
// machine conditions.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "bench/commit_load.h"

namespace vow::bench {

// Cumulative CPU time and sync counts.
struct Used {
  double here_s = 0;
  double servers_s = 0;
  std::uint64_t database_syncs = 0;
  std::uint64_t coordinator_syncs = 0;
};

// Runs a thread's transaction number `index` and returns once it has committed.
using Transactions = std::function<void(std::size_t thread, std::uint64_t nth)>;

struct Side {
  Transactions transact;
  std::function<Used()> used;
};

struct Figures {
  double per_second = 0;
  double p50 = 0;  // microseconds
  double p99 = 0;
  double p999 = 0;
};

struct Versus {
  Figures ours;
  Figures bare;
  double ratio = 0;  // median throughput ratio over all rounds
  double p50_ratio = 0;
  double lowest = 0;  // range of the ratios
  double highest = 0;
};

// Measures both sides in each round, alternating which runs first.
[[nodiscard]] Versus compare(const Side& ours, const Side& bare, std::size_t threads, std::size_t rounds,
                             std::chrono::milliseconds turn);

// The cost per transaction.
struct Cost {
  double here_us = 0;
  double servers_us = 0;
  double database_syncs = 0;
  double coordinator_syncs = 0;
};
[[nodiscard]] Cost cost_of(const Side& side, std::size_t threads, std::chrono::milliseconds length);

}  // namespace vow::bench
