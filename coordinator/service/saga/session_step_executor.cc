#include "coordinator/service/saga/session_step_executor.h"

#include <algorithm>

#include "coordinator/state/saga/inputs.h"

namespace vow::services {
namespace {

// Bounds the saga data examined for one poll response. This limits the time on the loop, and keeps the inputs
// within the 1 MiB frames that clients accept.
constexpr std::size_t inputs_bytes_max = 512u << 10;

sagas::Attempt attempt_of(const txn::Xid& xid, const StepKey& key) {
  return {.saga = {xid, key.saga},
          .task = {key.step, key.compensates},
          .nth = key.attempt,
          .was_done = key.was_done};
}

}  // namespace

StepKey step_key(const sagas::Attempt& attempt) {
  static_assert(sagas::sagas_of_transaction_max <= UINT8_MAX && sagas::steps_max <= UINT16_MAX);
  return {.saga = static_cast<std::uint8_t>(attempt.saga.nth),
          .step = static_cast<std::uint16_t>(attempt.task.step),
          .attempt = attempt.nth,
          .compensates = attempt.task.compensates,
          .was_done = attempt.was_done};
}

void SessionStepExecutor::start(const sagas::Attempt& attempt, const sagas::Step& step) {
  leader_.delivery.instruct(attempt.saga.xid, step_key(attempt), step.call, leader_.monotonic_ms());
}

bool SessionStepExecutor::cancel(const sagas::Attempt& attempt) {
  const auto progress = leader_.delivery.progress_of(attempt.saga.xid, step_key(attempt));
  if (!progress || progress->place == Place::in_flight) return false;
  leader_.delivery.forget(attempt.saga.xid, step_key(attempt));
  return true;
}

void SessionStepExecutor::reported(const Report& report) {
  using Kind = sagas::Answer::Kind;
  const Kind kind = report.done ? Kind::done : report.refused ? Kind::refused : Kind::error;
  on_result_(attempt_of(report.xid, report.key.step()), {kind, report.done ? report.output : report.error});
}

void SessionStepExecutor::fill_in(std::vector<Command>& commands) {
  std::size_t bytes = 0;
  for (Command& each : commands) {
    if (!each.key.is_step()) continue;
    if (bytes > inputs_bytes_max) {
      leader_.delivery.was_not_sent(each);
    } else {
      bytes += describe(each);
    }
  }
  std::erase_if(commands, [](const Command& each) { return each.key.is_step() && !each.step; });
}

std::size_t SessionStepExecutor::describe(Command& command) {
  const sagas::Attempt attempt = attempt_of(command.xid, command.key.step());
  const auto at_work = attempts_.at_work(attempt.saga);
  const auto awaited = std::find_if(at_work.begin(), at_work.end(), [&](const auto& each) {
    return each.attempt.task == attempt.task && each.attempt.nth == attempt.nth && !each.attempt.awaits;
  });
  if (awaited == at_work.end()) {
    leader_.delivery.forget(command.xid, command.key);
    return 0;
  }
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  auto input = sagas::input_of(saga, {attempt.task.step, false});
  if (!input) {
    leader_.delivery.forget(command.xid, command.key);
    reject_input(attempt, input.error());
    return 0;
  }
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::size_t bytes = saga.bytes() + input->size();
  command.step = StepToDo{.saga = to_string(attempt.saga),
                          .name = step.name,
                          .input = *std::move(input),
                          .may_refuse = !attempt.task.compensates && saga.may_refuse(attempt.task.step),
                          .may_be_undone = !step.compensate.value_or("").empty()};
  if (attempt.task.compensates && awaited->attempt.was_done) {
    command.step->by_hand = saga.steps()[attempt.task.step].by_hand;
    command.step->output = saga.output_of(attempt.task.step);
  }
  return bytes;
}

}  // namespace vow::services
