// Virtual time and its pending events. Events with the same time run in the order in which they were
// scheduled, so a run depends only on its seed.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

namespace vow::sim {

// Virtual microseconds.
using Time = std::uint64_t;
inline constexpr Time microsecond = 1;
inline constexpr Time millisecond = 1000 * microsecond;
inline constexpr Time second = 1000 * millisecond;

class EventQueue {
 public:
  using Action = std::function<void()>;

  [[nodiscard]] Time now() const { return now_; }
  [[nodiscard]] std::uint64_t executed() const { return executed_; }
  [[nodiscard]] std::size_t size() const { return heap_.size(); }

  void at(Time time, Action action);
  void after(Time delay, Action action) { at(now_ + delay, std::move(action)); }
  // Runs the next event. Returns false if there is none.
  bool run_next();
  // Runs all events up to and including `time`, then advances the clock to it.
  void run_until(Time time);

 private:
  struct Event {
    Time time;
    std::uint64_t sequence;
    Action action;
  };
  static bool later(const Event& a, const Event& b);

  Time now_ = 0;
  std::uint64_t next_sequence_ = 0;
  std::uint64_t executed_ = 0;
  std::vector<Event> heap_;  // min-heap
};

}  // namespace vow::sim
