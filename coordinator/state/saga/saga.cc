#include "coordinator/state/saga/saga.h"

#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"

namespace vow::sagas {
const char* name(State of) {
  switch (of) {
    case State::running:
      return "running";
    case State::compensating:
      return "compensating";
    case State::done:
      return "completed";
    case State::compensated:
      return "compensated";
    case State::forced:
      return "forced";
  }
  return "";
}

const char* name(Act::Kind of) {
  switch (of) {
    case Act::Kind::pause:
      return "pause";
    case Act::Kind::resume:
      return "resume";
    case Act::Kind::turn_back:
      return "turn_back";
    case Act::Kind::skip:
      return "skip";
    case Act::Kind::force:
      return "force";
  }
  return "";
}

Saga::Saga(Definition definition, std::uint64_t begun_ms)
    : definition_(std::move(definition)),
      begun_ms_(begun_ms),
      steps_(definition_.steps.size()),
      is_open_(definition_.owner != 0) {
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    for (const std::size_t place : definition_.steps[i].after)
      VOW_CHECK(place < i, "step {} of {} precedes one of its dependencies", i,
                definition_.name);
    if (definition_.steps[i].is_pivot) pivot_ = i;
  }
}

std::size_t Saga::bytes() const {
  std::size_t bytes = definition_.bytes() + (reason_ ? reason_->text.size() : 0);
  for (const Standing& each : steps_) bytes += each.output.size();
  for (const Act& each : acts_) bytes += each.who.size() + each.why.size();
  return bytes;
}

bool Saga::may_have_begun(std::size_t step) const {
  const auto& after = definition_.steps[step].after;
  return VOW_INJECTED_BUG(saga_does_not_wait_for_steps) ||
         std::all_of(after.begin(), after.end(),
                     [&](std::size_t place) { return steps_[place].state == StepState::done; });
}

bool Saga::may_be_at_work(std::size_t step) const {
  return state_ == State::running && steps_.at(step).state == StepState::waiting && may_have_begun(step);
}

bool Saga::may_turn_back() const {
  const bool pivot_may_have_begun = pivot_ && may_have_begun(*pivot_);
  return state_ == State::running && (!pivot_may_have_begun || VOW_INJECTED_BUG(saga_turns_back_after_pivot));
}

bool Saga::may_refuse(std::size_t step) const {
  return may_be_at_work(step) && !steps_[step].transaction && (step == pivot_ || may_turn_back());
}

bool Saga::decided(const Task& task, const txn::Xid& by, std::string output) {
  Standing& is = steps_.at(task.step);
  const bool is_wanted = task.compensates ? state_ == State::compensating && is.state == StepState::done
                                          : may_be_at_work(task.step) || is.state == StepState::doubtful;
  if (!is_wanted || is.transaction || is_by_http(definition_.steps[task.step].call)) return false;
  is.transaction = {by, task.compensates};
  if (!task.compensates) is.output = std::move(output);
  return true;
}

std::optional<txn::Xid> Saga::transaction_of(const Task& task) const {
  const auto& by = steps_.at(task.step).transaction;
  return by && by->undoes == task.compensates ? std::optional(by->xid) : std::nullopt;
}

bool Saga::done(std::size_t step, std::string output) {
  Standing& is = steps_.at(step);
  if (!may_be_at_work(step) && is.state != StepState::doubtful) return false;
  is = {StepState::done, std::move(output)};
  end_if_complete();
  return true;
}

bool Saga::add(Step step) {
  if (!is_open()) return false;
  step.after.clear();
  if (!steps_.empty()) step.after = {steps_.size() - 1};
  if (step.is_pivot) {
    pivot_ = steps_.size();
    is_open_ = false;
  }
  definition_.steps.push_back(std::move(step));
  steps_.emplace_back();
  return true;
}

bool Saga::complete() {
  if (!is_open()) return false;
  is_open_ = false;
  end_if_complete();
  return true;
}

bool Saga::turn_back(Reason why) {
  if (state_ == State::compensating && why.refused && steps_.at(*why.refused).state == StepState::doubtful)
    return undone(*why.refused);
  if (why.refused ? !may_refuse(*why.refused) : !may_turn_back()) return false;
  std::vector<std::size_t> at_work;
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (steps_[i].state == StepState::waiting && i != why.refused && may_have_begun(i)) at_work.push_back(i);
  }
  if (!VOW_INJECTED_BUG(saga_forgets_steps_at_work)) {
    for (const std::size_t step : at_work) steps_[step].state = StepState::doubtful;
  }
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    const bool has_no_effect = definition_.steps[i].compensate.value_or("").empty();
    if (has_no_effect && may_have_effect(i)) steps_[i].state = StepState::undone;
  }
  state_ = State::compensating;
  reason_ = std::move(why);
  end_if_complete();
  return true;
}

bool Saga::undone(std::size_t step) {
  if (state_ != State::compensating || !may_have_effect(step) || transaction_of({step, false})) return false;
  steps_[step].state = StepState::undone;
  steps_[step].transaction.reset();
  end_if_complete();
  return true;
}

bool Saga::act(Act by_operator) {
  if (!take_effect(by_operator)) return false;
  by_operator.output.clear();  // the step holds the output
  acts_.push_back(std::move(by_operator));
  if (acts_.size() > acts_max) acts_.erase(acts_.begin());
  return true;
}

bool Saga::take_effect(const Act& by_operator) {
  switch (by_operator.kind) {
    case Act::Kind::pause:
      return !std::exchange(is_paused_, true);
    case Act::Kind::resume:
      return std::exchange(is_paused_, false);
    case Act::Kind::turn_back:
      return turn_back({.refused = {}, .text = by_operator.who + " aborted the saga: " + by_operator.why});
    case Act::Kind::skip:
      if (by_operator.step >= steps_.size()) return false;
      // The step's transaction has committed, and determines its result.
      if (steps_[by_operator.step].transaction) return false;
      // The action must state that it skips a compensation, in case the saga aborted in the meantime.
      if (by_operator.undoes != (state_ == State::compensating)) return false;
      if (by_operator.undoes) return undone(by_operator.step);
      if (!done(by_operator.step, by_operator.output)) return false;
      steps_[by_operator.step].by_hand = true;
      return true;
    case Act::Kind::force:
      state_ = State::forced;
      return true;
  }
  return false;
}

void Saga::end_if_complete() {
  if (state_ == State::running) {
    const bool is_done = std::all_of(steps_.begin(), steps_.end(),
                                     [](const Standing& each) { return each.state == StepState::done; });
    if (is_done && !is_open_) state_ = State::done;
  } else if (state_ == State::compensating) {
    bool is_left = false;
    for (std::size_t i = 0; i < steps_.size(); ++i)
      is_left = is_left || (may_have_effect(i) && !(VOW_INJECTED_BUG(saga_ends_in_doubt) &&
                                                    steps_[i].state == StepState::doubtful));
    if (!is_left) state_ = State::compensated;
  }
}

bool Saga::restore(State state, std::vector<Standing> steps, std::optional<Reason> reason,
                   std::vector<Act> acts, bool is_paused, bool is_open) {
  if (steps.size() != steps_.size() || (reason && reason->refused && *reason->refused >= steps.size()))
    return false;
  state_ = state;
  steps_ = std::move(steps);
  reason_ = std::move(reason);
  acts_ = std::move(acts);
  is_paused_ = is_paused;
  is_open_ = is_open;
  return true;
}

std::vector<Task> Saga::tasks() const {
  std::vector<Task> all;
  if (state_ == State::running) {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      if (steps_[i].state == StepState::waiting && may_have_begun(i)) all.push_back({i, false});
    }
  }
  if (state_ != State::compensating) return all;
  // A step is blocked while a dependent step still needs compensation.
  std::vector<bool> is_blocked(steps_.size());
  for (std::size_t i = steps_.size(); i-- > 0;) {
    if (!may_have_effect(i) && !is_blocked[i]) continue;
    for (const std::size_t place : definition_.steps[i].after) is_blocked[place] = true;
  }
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    // A step whose transaction has committed must finish phase two before it is compensated.
    if (may_have_effect(i) && (!is_blocked[i] || VOW_INJECTED_BUG(saga_undoes_in_any_order)))
      all.push_back({i, !transaction_of({i, false})});
  }
  return all;
}

}  // namespace vow::sagas
