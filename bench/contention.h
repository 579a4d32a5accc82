// Runs the same transaction from many concurrent clients and summarizes throughput, latency and fairness.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>
#include <vector>

#include "bench/measure.h"
#include "bench/options.h"

#include "vow/client.h"

namespace vow::bench {

using Clock = std::chrono::steady_clock;

struct ClientStats {
  std::vector<double> milliseconds;  // latency of each committed transaction
  std::uint64_t runs = 0;            // executions of the transaction function, including retries
};

struct Summary {
  double per_second = 0;
  double fairness = 0;  // commits of the slowest client, relative to the median client
  double median_ms = 0;
  double p99_ms = 0;
  double runs = 0;  // executions per commit
};

inline Summary summarize(const std::vector<ClientStats>& clients, double seconds) {
  std::vector<double> counts;
  std::vector<double> latencies;
  double runs = 0;
  for (const ClientStats& stats : clients) {
    counts.push_back(static_cast<double>(stats.milliseconds.size()));
    latencies.insert(latencies.end(), stats.milliseconds.begin(), stats.milliseconds.end());
    runs += static_cast<double>(stats.runs);
  }
  if (latencies.empty()) fatal("no transaction committed");
  std::sort(latencies.begin(), latencies.end());
  const auto committed = static_cast<double>(latencies.size());
  return {committed / seconds,
          *std::min_element(counts.begin(), counts.end()) / std::max(1.0, median(counts)), median(latencies),
          latencies[latencies.size() * 99 / 100], runs / committed};
}

// Runs `work` in a loop on `clients` threads. `work` receives the index of its thread.
inline Summary run_clients(client& sdk_client, std::size_t clients, double seconds,
                           const std::function<void(tx&, std::size_t)>& work) {
  std::vector<ClientStats> stats(clients);
  const auto begin = Clock::now();
  const auto end =
      begin + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
  {
    std::vector<std::jthread> threads;
    for (std::size_t index = 0; index < clients; ++index) {
      threads.emplace_back([&, index] {
        while (Clock::now() < end) {
          const auto start = Clock::now();
          sdk_client.run("contend", {.retry = {.max_attempts = 12}}, [&](tx& txn) {
            ++stats[index].runs;
            work(txn, index);
          });
          stats[index].milliseconds.push_back(
              std::chrono::duration<double, std::milli>(Clock::now() - start).count());
        }
      });
    }
  }
  return summarize(stats, std::chrono::duration<double>(Clock::now() - begin).count());
}

}  // namespace vow::bench
