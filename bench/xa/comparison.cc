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
  measured.before = side.usage();
  const auto begin = Clock::now();
  interval.phase = Phase::measured;
  std::this_thread::sleep_for(length);
  interval.phase = Phase::finished;
  const std::chrono::duration<double> seconds = Clock::now() - begin;
  measured.after = side.usage();
  for (std::thread& thread : running) thread.join();
  measured.done = interval.done;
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

ComparisonResult compare(const Side& vow_side, const Side& bare, std::size_t threads, std::size_t rounds,
                         milliseconds interval) {
  Samples vow_samples;
  Samples bare_samples;
  const auto take = [&](const Side& side, Samples& samples) {
    samples.add(measure(side, threads, interval / 10, interval - interval / 10));
  };
  for (std::size_t i = 0; i < rounds; ++i) {
    const bool vow_first = i % 2 == 0;
    if (vow_first) take(vow_side, vow_samples);
    take(bare, bare_samples);
    if (!vow_first) take(vow_side, vow_samples);
  }
  const std::vector<double> result = ratios(vow_samples.per_second, bare_samples.per_second);
  return {vow_samples.stats(),
          bare_samples.stats(),
          median(result),
          median(ratios(vow_samples.p50, bare_samples.p50)),
          *std::min_element(result.begin(), result.end()),
          *std::max_element(result.begin(), result.end())};
}

// PostgreSQL reports a session's syncs about a second late. After a long enough warm-up, the syncs carried
// into the measurement make up for those missed at its end.
Cost measure_cost(const Side& side, std::size_t threads, milliseconds length) {
  const Measured result = measure(side, threads, std::max(length / 3, milliseconds(1'500)), length);
  const auto per_transaction = [&](double total) { return total / static_cast<double>(result.done); };
  const auto syncs = [&](std::uint64_t after, std::uint64_t before) {
    return per_transaction(static_cast<double>(after - before));
  };
  return {per_transaction((result.after.local_s - result.before.local_s) * 1e6),
          per_transaction((result.after.servers_s - result.before.servers_s) * 1e6),
          syncs(result.after.database_syncs, result.before.database_syncs),
          syncs(result.after.coordinator_syncs, result.before.coordinator_syncs)};
}

}  // namespace vow::bench
