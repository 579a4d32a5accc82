// Compares two loads by alternating between them, so that both see the same machine conditions.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <thread>
#include <vector>

#include <sys/resource.h>

namespace vow::bench {

inline double median(std::vector<double> values) {
  if (values.empty()) return 0;
  std::sort(values.begin(), values.end());
  const std::size_t middle = values.size() / 2;
  return values.size() % 2 == 1 ? values[middle] : (values[middle - 1] + values[middle]) / 2;
}

// Returns the CPU time of this process.
inline double cpu_seconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto to_seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  return to_seconds(usage.ru_utime) + to_seconds(usage.ru_stime);
}

// A workload that can be started and stopped, and counts its completed operations.
struct Load {
  std::function<void()> start;
  std::function<void()> stop;  // waits for the operations in flight
  std::function<std::uint64_t()> completed;
};

// Returns operations per second, excluding the first tenth of `length` as warm-up.
inline double rate(const Load& load, std::chrono::milliseconds length) {
  load.start();
  std::this_thread::sleep_for(length / 10);
  const std::uint64_t before = load.completed();
  const auto begin = std::chrono::steady_clock::now();
  std::this_thread::sleep_for(length - length / 10);
  const std::uint64_t done = load.completed() - before;
  const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
  load.stop();
  return static_cast<double>(done) / seconds;
}

struct Comparison {
  double first = 0;
  double second = 0;
  double ratio = 0;  // median of first / second over all pairs of intervals
  double lowest = 0;
  double highest = 0;
  std::size_t pairs = 0;
};

inline Comparison compare(const Load& first, const Load& second, std::size_t pairs,
                          std::chrono::milliseconds interval) {
  std::vector<double> first_rates;
  std::vector<double> second_rates;
  std::vector<double> ratios;
  for (std::size_t i = 0; i < pairs; ++i) {
    first_rates.push_back(rate(first, interval));
    second_rates.push_back(rate(second, interval));
    ratios.push_back(first_rates.back() / second_rates.back());
  }
  return {median(first_rates),
          median(second_rates),
          median(ratios),
          *std::min_element(ratios.begin(), ratios.end()),
          *std::max_element(ratios.begin(), ratios.end()),
          pairs};
}

}  // namespace vow::bench
