#include "tests/sim/coordinator/process.h"

#include <utility>

namespace vow::sim::coordinator {

void Process::start() {
  if (state_ != State::down) return;
  state_ = State::running;
  ++generation_;
  world_.trace.line("{} starts", name_);
  on_start();
}

void Process::crash() {
  if (state_ == State::down) return;
  world_.trace.line("{} crashes", name_);
  ++world_.counters.crashes;
  state_ = State::down;
  ++generation_;
  paused_actions_.clear();
  on_crash();
}

void Process::pause() {
  if (state_ != State::running) return;
  world_.trace.line("{} is paused", name_);
  state_ = State::paused;
}

void Process::resume() {
  if (state_ != State::paused) return;
  world_.trace.line("{} resumes", name_);
  state_ = State::running;
  for (const auto& action : std::exchange(paused_actions_, {})) action();
}

void Process::receive(std::function<void()> action) {
  if (state_ == State::running) return action();
  if (state_ == State::paused) paused_actions_.push_back(guard(std::move(action)));
}

std::function<void()> Process::guard(std::function<void()> action) {
  return [this, generation = generation_, action = std::move(action)] {
    if (generation == generation_) receive(action);
  };
}

}  // namespace vow::sim::coordinator
