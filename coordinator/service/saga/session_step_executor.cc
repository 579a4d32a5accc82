#include "coordinator/service/saga/session_step_executor.h"

#include <algorithm>

#include "coordinator/service/saga/saga_runs.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/outputs.h"

namespace vow::services {
namespace {

// Bounds the saga data examined for one poll response. This limits the time on the loop, and keeps the inputs
// within the 1 MiB frames that clients accept.
constexpr std::size_t max_inputs_bytes = 512u << 10;

sagas::Attempt to_attempt(const txn::Xid& xid, const StepKey& key) {
  return {.saga = {xid, key.saga},
          .task = {key.step, key.compensates},
          .number = key.attempt,
          .was_completed = key.was_completed};
}

}  // namespace

StepKey step_key(const sagas::Attempt& attempt) {
  static_assert(sagas::max_sagas_per_transaction <= UINT8_MAX && sagas::max_steps <= UINT16_MAX);
  return {.saga = static_cast<std::uint8_t>(attempt.saga.index),
          .step = static_cast<std::uint16_t>(attempt.task.step),
          .attempt = attempt.number,
          .compensates = attempt.task.compensation,
          .was_completed = attempt.was_completed};
}

void SessionStepExecutor::start(const sagas::Attempt& attempt, const sagas::Step& step) {
  const txn::Action action =
      attempt.task.compensation ? txn::Action::compensate_step : txn::Action::execute_step;
  leader_.delivery.enqueue(attempt.saga.xid, step_key(attempt), action, step.call, leader_.monotonic_ms());
}

bool SessionStepExecutor::cancel(const sagas::Attempt& attempt) {
  const auto progress = leader_.delivery.find_progress(attempt.saga.xid, step_key(attempt));
  if (!progress || progress->state == CommandState::in_flight) return false;
  leader_.delivery.cancel(attempt.saga.xid, step_key(attempt));
  return true;
}

void SessionStepExecutor::on_report(const Report& report) {
  using Kind = sagas::AttemptResult::Kind;
  const sagas::Attempt attempt = to_attempt(report.xid, report.key.step());
  if (report.completed) {
    on_result_(attempt, {Kind::completed, report.output});
  } else {
    on_result_(attempt, {report.refused ? Kind::refused : Kind::error, report.error});
  }
}

void SessionStepExecutor::attach_inputs(std::vector<Command>& commands) {
  std::size_t bytes = 0;
  for (Command& entry : commands) {
    if (!entry.key.is_saga_work()) continue;
    if (bytes > max_inputs_bytes) {
      leader_.delivery.requeue(entry);
    } else if (entry.action == txn::Action::run_saga) {
      bytes += SagaRuns::attach_input(leader_.machine.sagas(), entry);
    } else {
      bytes += attach_input(entry);
    }
  }

  // The work of a saga that has no input by now was requeued, is obsolete, or has failed.
  std::erase_if(commands,
                [](const Command& entry) { return entry.key.is_saga_work() && !entry.step && !entry.run; });
}

std::size_t SessionStepExecutor::attach_input(Command& command) {
  // Cancel the command if its attempt has become obsolete while it was queued.
  const sagas::Attempt attempt = to_attempt(command.xid, command.key.step());
  const auto in_flight = scheduler_.in_flight(attempt.saga);
  const auto awaited = std::find_if(in_flight.begin(), in_flight.end(), [&](const auto& entry) {
    return entry.attempt.task == attempt.task && entry.attempt.number == attempt.number &&
           !entry.attempt.awaited_xid;
  });
  if (awaited == in_flight.end()) {
    leader_.delivery.cancel(command.xid, command.key);
    return 0;
  }

  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  std::string id = to_string(attempt.saga);
  auto input = sagas::resolve_input(saga, attempt.task.step,
                                    {id, sagas::idempotency_key(attempt, step, /*of_compensation=*/false)});
  if (!input) {
    leader_.delivery.cancel(command.xid, command.key);
    on_result_(attempt, {sagas::AttemptResult::Kind::unresolved, input.error()});
    return 0;
  }

  const std::size_t bytes = saga.bytes() + input->size();
  command.traceparent = saga.definition().traceparent;

  wire::StepTask& task = command.step.emplace();
  task.saga = std::move(id);
  task.name = step.name;
  task.input = *std::move(input);
  task.may_refuse = !attempt.task.compensation && saga.may_refuse(attempt.task.step);
  task.compensable = !step.compensation.value_or("").empty();

  if (attempt.task.compensation && awaited->attempt.was_completed) {
    task.manual = saga.steps()[attempt.task.step].manual;
    const sagas::StepOutput& output = saga.step_output(attempt.task.step);
    task.__set_output(output.is_unusable ? std::string() : output.text);
  }
  return bytes;
}

}  // namespace vow::services
