// Compares implementations of a transaction by alternating between them, so that all see the same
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

struct Interval {
  std::size_t threads;
  std::chrono::milliseconds warm_up;
  std::chrono::milliseconds length;  // after the warm-up
};

struct Measured {
  double per_second = 0;
  Latencies latencies;
  Usage cost;  // for each transaction
};

struct Side {
  std::string name;
  Transactions transact{};
  std::function<Usage()> usage{};  // returns cumulative values
  std::function<void()> verify{};  // called after each interval, when no transaction is running
  // Replaces `transact` and `usage` for a client in another process.
  std::function<Measured(const Interval&)> run_interval{};
};

// The medians of one side's rounds. Times are in microseconds.
struct Stats {
  double per_second = 0;
  double p50 = 0;
  double p99 = 0;  // of all rounds together
  double p999 = 0;

  // These compare the first side with this one within each round.
  double ratio = 0;  // of the throughput
  double lowest_ratio = 0;
  double highest_ratio = 0;
  double added_p50 = 0;
};

// Measures all sides in each round, and reverses their order in every second one.
[[nodiscard]] std::vector<Stats> compare(const std::vector<Side>& sides, std::size_t threads,
                                         std::size_t rounds, std::chrono::milliseconds interval);

// Returns the usage per transaction.
[[nodiscard]] Usage measure_cost(const Side& side, std::size_t threads, std::chrono::milliseconds length);

}  // namespace vow::bench
