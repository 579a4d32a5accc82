// Runs tasks at scheduled times of the virtual clock.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <thread>

#include "testkit/virtual_clock.h"

namespace vow::testing {

// Thread-safe. Tasks run on a dedicated thread.
class Timers {
 public:
  using Task = std::function<void()>;

  // `clock` must outlive this object.
  explicit Timers(const VirtualClock& clock) : clock_(clock), thread_([this] { run(); }) {}
  // Discards the tasks that are not due yet.
  ~Timers();
  Timers(const Timers&) = delete;
  Timers& operator=(const Timers&) = delete;

  void schedule(std::chrono::milliseconds time, Task task);
  void time_jumped();

 private:
  using Instant = std::chrono::steady_clock::time_point;
  [[nodiscard]] Instant now() const { return std::chrono::steady_clock::now() + clock_.offset(); }
  void run();

  const VirtualClock& clock_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  bool stopping_ = false;
  std::multimap<Instant, Task> tasks_;
  std::thread thread_;
};

}  // namespace vow::testing
