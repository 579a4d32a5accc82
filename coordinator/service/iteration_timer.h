// Measures the CPU time of each iteration of the node's loop.
//
// Raft's ticks and messages wait while an iteration runs, so a long one can cause an election. Unlike the
// elapsed time, the CPU time does not depend on the other load of the machine.
#pragma once

#include <chrono>
#include <ctime>
#include <mutex>
#include <utility>

#include "coordinator/service/types/duration_histogram.h"

namespace vow::services {

class IterationTimer {
 public:
  // Records the CPU time that the calling thread has used since the previous call. Called by the loop.
  void end_iteration() {
    timespec used{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    const auto end = std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);

    const std::lock_guard lock(mutex_);
    durations_.observe(end - std::exchange(previous_end_, end));
  }

  // Thread-safe.
  [[nodiscard]] Metric metric() const {
    const std::lock_guard lock(mutex_);
    return durations_.metric("vow_loop_iteration_cpu_seconds", "CPU time of one iteration of the event loop");
  }

 private:
  std::chrono::nanoseconds previous_end_{};
  mutable std::mutex mutex_;  // guards durations_
  DurationHistogram durations_;
};

}  // namespace vow::services
