#include "bench/xa/comparison.h"

#include <algorithm>
#include <atomic>
#include <exception>
#include <thread>
#include <vector>

#include "bench/measure.h"
#include "bench/options.h"

namespace vow::bench {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

enum class Phase : std::uint8_t { warming_up, measured, finished };

// State shared by the threads of one interval.
struct Interval {
  const Transactions& transact;
  std::atomic<Phase> phase{Phase::warming_up};
  std::atomic<std::uint64_t> done{0};
};

// Runs transactions until the interval ends. Returns the latencies of those entirely within the measured
// phase.
Latencies repeat(Interval& interval, std::size_t thread) {
  Latencies latencies;
  try {
    for (std::uint64_t index = 0;; ++index) {
      const Phase initial_phase = interval.phase;
      if (initial_phase == Phase::finished) return latencies;
      const auto begin = Clock::now();
      interval.transact(thread, index);
      if (interval.phase != Phase::measured) continue;
      ++interval.done;
      if (initial_phase == Phase::measured)
        latencies.add(std::chrono::duration<double, std::micro>(Clock::now() - begin).count());
    }
  } catch (const std::exception& error) {
    fatal(std::string("a transaction failed: ") + error.what());
  }
}

struct Measured {
  double per_second = 0;
  std::uint64_t done = 0;
  Latencies latencies;
  Usage before;
  Usage after;
};

Measured measure(const Side& side, std::size_t threads, milliseconds warm_up, milliseconds length) {
  Interval interval{side.transact};
  std::vector<Latencies> latencies(threads);
  std::vector<std::thread> running;
  for (std::size_t i = 0; i < threads; ++i)
    running.emplace_back([&interval, &latencies, i] { latencies[i] = repeat(interval, i); });
  std::this_thread::sleep_for(warm_up);
  Measured measured;
  // Both readings of the usage are taken under load, so that each counter is read with the same delay.
  const auto begin = Clock::now();
  interval.phase = Phase::measured;
  measured.before = side.usage();
  std::this_thread::sleep_until(begin + length);
  measured.done = interval.done;
  const std::chrono::duration<double> seconds = Clock::now() - begin;
  measured.after = side.usage();
  interval.phase = Phase::finished;
  for (std::thread& thread : running) thread.join();
  side.verify();
  if (measured.done == 0) fatal("no transaction committed within an interval; increase --seconds");
  measured.per_second = static_cast<double>(measured.done) / seconds.count();
  for (const Latencies& samples : latencies) measured.latencies.merge(samples);
  return measured;
}

// The samples of one side.
struct Samples {
  std::vector<double> per_second;
  std::vector<double> p50;
  Latencies latencies;

  void add(Measured interval) {
    per_second.push_back(interval.per_second);
    p50.push_back(interval.latencies.quantile(0.5));
    latencies.merge(interval.latencies);
  }
  [[nodiscard]] Stats stats() {
    return {median(per_second), median(p50), latencies.quantile(0.99), latencies.quantile(0.999)};
  }
};

std::vector<double> ratios(const std::vector<double>& numerators, const std::vector<double>& denominators) {
  std::vector<double> result(numerators.size());
  std::transform(numerators.begin(), numerators.end(), denominators.begin(), result.begin(),
                 std::divides<>());
  return result;
}

}  // namespace

ComparisonResult compare(const Side& vow_side, const Side& floor_side, std::size_t threads,
                         std::size_t rounds, milliseconds interval) {
  Samples vow_samples;
  Samples floor_samples;
  const auto take = [&](const Side& side, Samples& samples) {
    const Side unobserved{side.transact, [] { return Usage(); }, side.verify};
    samples.add(measure(unobserved, threads, interval / 10, interval - interval / 10));
  };
  for (std::size_t i = 0; i < rounds; ++i) {
    const bool vow_first = i % 2 == 0;
    if (vow_first) take(vow_side, vow_samples);
    take(floor_side, floor_samples);
    if (!vow_first) take(vow_side, vow_samples);
  }
  const std::vector<double> result = ratios(vow_samples.per_second, floor_samples.per_second);
  return {vow_samples.stats(),
          floor_samples.stats(),
          median(result),
          median(ratios(vow_samples.p50, floor_samples.p50)),
          *std::min_element(result.begin(), result.end()),
          *std::max_element(result.begin(), result.end())};
}

// PostgreSQL reports a session's syncs about a second late. After a long enough warm-up, the syncs carried
// into the measurement make up for those missed at its end.
Usage measure_cost(const Side& side, std::size_t threads, milliseconds length) {
  const Measured result = measure(side, threads, std::max(length / 3, milliseconds(1'500)), length);
  Usage cost = result.after;
  for (std::size_t i = 0; i < cost.size(); ++i)
    cost[i].second = (cost[i].second - result.before[i].second) / static_cast<double>(result.done);
  return cost;
}

}  // namespace vow::bench
