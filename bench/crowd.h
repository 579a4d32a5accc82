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

struct Seen {
  std::vector<double> milliseconds;  // latency of each committed transaction
  std::uint64_t runs = 0;            // executions of the transaction function, including retries
};

struct Summary {
  double per_second = 0;
  double slowest = 0;  // commits of the slowest client, relative to the median client
  double median_ms = 0;
  double p99_ms = 0;
  double runs = 0;  // executions per commit
};

inline Summary summary_of(const std::vector<Seen>& clients, double seconds) {
  std::vector<double> counts;
  std::vector<double> all;
  double runs = 0;
  for (const Seen& one : clients) {
    counts.push_back(static_cast<double>(one.milliseconds.size()));
    all.insert(all.end(), one.milliseconds.begin(), one.milliseconds.end());
    runs += static_cast<double>(one.runs);
  }
  if (all.empty()) stop("no transaction committed");
  std::sort(all.begin(), all.end());
  const auto committed = static_cast<double>(all.size());
  return {committed / seconds,
          *std::min_element(counts.begin(), counts.end()) / std::max(1.0, median(counts)), median(all),
          all[all.size() * 99 / 100], runs / committed};
}

// Runs `work` in a loop on `clients` threads. `work` receives the index of its thread.
inline Summary crowd(client& of, std::size_t clients, double seconds,
                     const std::function<void(tx&, std::size_t)>& work) {
  std::vector<Seen> seen(clients);
  const auto begin = Clock::now();
  const auto end =
      begin + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
  {
    std::vector<std::jthread> threads;
    for (std::size_t nth = 0; nth < clients; ++nth) {
      threads.emplace_back([&, nth] {
        while (Clock::now() < end) {
          const auto from = Clock::now();
          of.run("contend", [&](tx& in) {
            ++seen[nth].runs;
            work(in, nth);
          });
          seen[nth].milliseconds.push_back(
              std::chrono::duration<double, std::milli>(Clock::now() - from).count());
        }
      });
    }
  }
  return summary_of(seen, std::chrono::duration<double>(Clock::now() - begin).count());
}

}  // namespace vow::bench
