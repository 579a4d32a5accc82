// Runs one seed: a safety phase with faults, then a fault-free liveness phase in which all work must finish
// within a time limit.
#pragma once

#include <cstdint>
#include <cstdio>
#include <string>

#include "tests/sim/counters.h"
#include "tests/sim/options.h"
#include "tests/sim/sometimes.h"

namespace vow::sim {

struct RunResult {
  std::uint64_t seed = 0;
  bool failed = false;
  std::string check;    // the violated invariant
  std::string details;  // details of the violation
  std::uint64_t trace_hash = 0;
  Counters counters;
  Sometimes::Counts rare{};
};

// Runs a seed, and writes its trace to `trace_out` unless that is null. Requires make_checks_throw()
// (check.h).
[[nodiscard]] RunResult run_seed(std::uint64_t seed, const Restrictions& restrictions = {},
                                 std::FILE* trace_out = nullptr);

}  // namespace vow::sim
