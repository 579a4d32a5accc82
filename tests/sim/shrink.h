// Minimizes a failing run by trying fewer kinds of faults, fewer nodes and other seeds.
#pragma once

#include <chrono>

#include "tests/sim/runner.h"

namespace vow::sim {

struct FailingRun {
  Job job;
  RunResult result;
};

[[nodiscard]] FailingRun shrink(FailingRun found, const RunnerOptions& options, std::chrono::seconds limit);

}  // namespace vow::sim
