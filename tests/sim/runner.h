// Runs seeds in parallel child processes, so that a crash or hang is reported as the failure of one seed.
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "tests/sim/simulation.h"

namespace vow::sim {

struct Job {
  std::uint64_t seed = 0;
  Restrictions restrictions;
};

struct RunnerOptions {
  std::size_t processes = 1;
  // Limit on CPU time, so that a loaded machine does not fail a seed.
  std::chrono::milliseconds seed_limit{60'000};
  // Limit for a seed that blocks.
  std::chrono::milliseconds wall_clock_limit{600'000};
};

// Calls `on_result` for each job in completion order. If it returns false, kills the running jobs and
// returns.
void run_jobs(const std::vector<Job>& jobs, const RunnerOptions& options,
              const std::function<bool(const RunResult&, const Restrictions&)>& on_result);

}  // namespace vow::sim
