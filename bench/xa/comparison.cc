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
struct Progress {
  const Transactions& transact;
  std::atomic<Phase> phase{Phase::warming_up};
  std::atomic<std::uint64_t> done{0};
};

// Runs transactions until the interval ends. Returns the latencies of those entirely within the measured
// phase.
Latencies repeat(Progress& progress, std::size_t thread) {
  Latencies latencies;
  try {
    for (std::uint64_t index = 0;; ++index) {
      const Phase initial_phase = progress.phase;
      if (initial_phase == Phase::finished) return latencies;
      const auto begin = Clock::now();
      progress.transact(thread, index);
      if (progress.phase != Phase::measured) continue;
      ++progress.done;
      if (initial_phase == Phase::measured)
        latencies.add(std::chrono::duration<double, std::micro>(Clock::now() - begin).count());
    }
  } catch (const std::exception& error) {
    fatal(std::string("a transaction failed: ") + error.what());
  }
}

Measured measure(const Side& side, const Interval& interval, const std::function<Usage()>& usage) {
  Progress progress{side.transact};
  std::vector<Latencies> latencies(interval.threads);
  std::vector<std::thread> running;
  for (std::size_t i = 0; i < interval.threads; ++i)
    running.emplace_back([&progress, &latencies, i] { latencies[i] = repeat(progress, i); });
  std::this_thread::sleep_for(interval.warm_up);

  // Both readings of the usage are taken under load, so that each counter is read with the same delay.
  const auto begin = Clock::now();
  progress.phase = Phase::measured;
  const Usage before = usage();
  std::this_thread::sleep_until(begin + interval.length);
  const auto done = static_cast<double>(progress.done);
  const std::chrono::duration<double> seconds = Clock::now() - begin;
  Measured measured{.per_second = done / seconds.count(), .latencies = {}, .cost = usage()};

  progress.phase = Phase::finished;
  for (std::thread& thread : running) thread.join();

  for (const Latencies& samples : latencies) measured.latencies.merge(samples);
  for (std::size_t i = 0; i < before.size(); ++i)
    measured.cost[i].second = (measured.cost[i].second - before[i].second) / done;
  return measured;
}

Measured run_interval(const Side& side, const Interval& interval, const std::function<Usage()>& usage) {
  Measured measured = side.run_interval ? side.run_interval(interval) : measure(side, interval, usage);
  side.verify();
  if (measured.per_second == 0) fatal("no transaction committed within an interval; increase --seconds");
  return measured;
}

// The samples of one side, with an element for each round.
struct Samples {
  std::vector<double> per_second;
  std::vector<double> p50;
  Latencies latencies;

  void add(Measured round) {
    per_second.push_back(round.per_second);
    p50.push_back(round.latencies.quantile(0.5));
    latencies.merge(round.latencies);
  }
};

Stats summarize(Samples& samples, const Samples& first_side) {
  std::vector<double> ratios;
  std::vector<double> added;
  for (std::size_t round = 0; round < samples.p50.size(); ++round) {
    ratios.push_back(first_side.per_second[round] / samples.per_second[round]);
    added.push_back(first_side.p50[round] - samples.p50[round]);
  }

  return {.per_second = median(samples.per_second),
          .p50 = median(samples.p50),
          .p99 = samples.latencies.quantile(0.99),
          .p999 = samples.latencies.quantile(0.999),
          .ratio = median(ratios),
          .lowest_ratio = std::ranges::min(ratios),
          .highest_ratio = std::ranges::max(ratios),
          .added_p50 = median(added)};
}

}  // namespace

std::vector<Stats> compare(const std::vector<Side>& sides, std::size_t threads, std::size_t rounds,
                           milliseconds interval) {
  const Interval parts{threads, interval / 10, interval - interval / 10};
  std::vector<Samples> samples(sides.size());
  for (std::size_t round = 0; round < rounds; ++round) {
    for (std::size_t turn = 0; turn < sides.size(); ++turn) {
      const std::size_t i = round % 2 == 0 ? turn : sides.size() - 1 - turn;
      samples[i].add(run_interval(sides[i], parts, [] { return Usage(); }));
    }
  }

  std::vector<Stats> stats;
  for (Samples& of_side : samples) stats.push_back(summarize(of_side, samples.front()));
  return stats;
}

// PostgreSQL reports a session's syncs about a second late. After a long enough warm-up, the syncs carried
// into the measurement make up for those missed at its end.
Usage measure_cost(const Side& side, std::size_t threads, milliseconds length) {
  return run_interval(side, {threads, std::max(length / 3, milliseconds(1'500)), length}, side.usage).cost;
}

}  // namespace vow::bench
