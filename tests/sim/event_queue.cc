#include "tests/sim/event_queue.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace vow::sim {

bool EventQueue::later(const Event& a, const Event& b) {
  return a.time != b.time ? a.time > b.time : a.sequence > b.sequence;
}

void EventQueue::at(Time time, Action action) {
  VOW_CHECK(time >= now_, "cannot schedule an event at {}: the time is already {}", time, now_);
  heap_.push_back({time, next_sequence_++, std::move(action)});
  std::push_heap(heap_.begin(), heap_.end(), later);
}

bool EventQueue::run_next() {
  if (heap_.empty()) return false;
  std::pop_heap(heap_.begin(), heap_.end(), later);
  Event event = std::move(heap_.back());
  heap_.pop_back();
  now_ = event.time;
  ++executed_;
  event.action();
  return true;
}

void EventQueue::run_until(Time time) {
  while (!heap_.empty() && heap_.front().time <= time) run_next();
  now_ = std::max(now_, time);
}

}  // namespace vow::sim
