// State shared by all components of a run.
#pragma once

#include <cstdio>

#include "tests/sim/counters.h"
#include "tests/sim/event_queue.h"
#include "tests/sim/options.h"
#include "tests/sim/sometimes.h"
#include "tests/sim/trace.h"

namespace vow::sim {

struct World {
  World(const Options& run_options, std::FILE* trace_out) : options(run_options), trace(clock, trace_out) {}
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  const Options options;
  EventQueue clock;
  Trace trace;
  Sometimes sometimes;
  Counters counters;
  // Total time skipped by all clocks together, as if every machine had been suspended.
  Time skipped_time = 0;

  void record_event(Rare rare) { sometimes.record(rare); }
};

}  // namespace vow::sim
