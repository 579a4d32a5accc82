#include "coordinator/service/saga/saga_view.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/units.h"
#include "common/types/wire_states.h"
#include "coordinator/state/saga/outputs.h"

namespace vow::services {
namespace {

using Progress = sagas::StepScheduler::Progress;

// Bounds the outputs and signal bodies of one view. Each step of a saga may have 64 KiB of both.
class ValueBudget {
 public:
  // Returns false if the value must be omitted. Small values are always included.
  [[nodiscard]] bool admit(const std::string& value) {
    if (value.size() <= small_value_bytes) return true;
    if (value.size() > remaining_bytes_) return false;
    remaining_bytes_ -= value.size();
    return true;
  }

 private:
  static constexpr std::size_t small_value_bytes = 256;
  std::size_t remaining_bytes_ = 512u << 10;
};

// Returns the step's state from the replicated state alone.
wire::StepState shown_step_state(const sagas::Saga& saga, std::size_t step) {
  const bool is_aborted = saga.abort_reason().has_value();
  if (is_aborted && saga.abort_reason()->refused_step == step) return wire::StepState::refused;

  switch (saga.step_state(step)) {
    case sagas::StepState::completed:
      return wire::StepState::completed;
    case sagas::StepState::in_doubt:
      return wire::StepState::in_doubt;
    case sagas::StepState::compensated:
      return wire::StepState::compensated;
    case sagas::StepState::skipped:
      return wire::StepState::skipped;
    case sagas::StepState::blocked:
      return is_aborted ? wire::StepState::not_started : wire::StepState::blocked;
    case sagas::StepState::waiting:
      break;
  }

  // A sleep or a wait for a signal has a state of its own once it has begun.
  const sagas::StepKind kind = saga.definition().steps[step].kind;
  const bool is_wait = kind == sagas::StepKind::sleep || kind == sagas::StepKind::wait_for;
  if (!is_wait || !saga.steps()[step].ready)
    return is_aborted ? wire::StepState::not_started : wire::StepState::waiting;
  if (saga.state() != sagas::State::running) return wire::StepState::cancelled;
  return kind == sagas::StepKind::sleep ? wire::StepState::sleeping : wire::StepState::awaiting_signal;
}

// Adds the leader's progress to `info`, and returns a description of what the step is blocked on.
// `info.state` holds the result of shown_step_state(), which this function refines.
std::string add_progress(wire::StepInfo& info, const sagas::SagaId& id, const sagas::Saga& saga,
                         const Progress& progress, const LeaderContext& leader) {
  const sagas::Step& step = saga.definition().steps[progress.task.step];
  const bool is_compensation = progress.task.compensation;
  info.attempts = number(std::uint64_t{progress.attempts});
  info.last_error = progress.last_error;
  info.rejected = progress.is_rejected;

  if (progress.is_blocked) {
    info.state = name(wire::StepState::blocked);
    return fmt::format("an operator to skip {}step {} ({})", is_compensation ? "the compensation of " : "",
                       step.name, progress.last_error);
  }

  std::string subject =
      fmt::format("step {} to be {}", step.name, is_compensation ? "compensated" : "executed");

  // Describe a task that waits for its next attempt.
  if (progress.next_ms) {
    const std::uint64_t now_ms = leader.clock_ms();
    const std::uint64_t next_in_ms = *progress.next_ms - std::min(*progress.next_ms, now_ms);
    info.next_attempt_in_ms = number(next_in_ms);
    if (shown_step_state(saga, progress.task.step) == wire::StepState::waiting)
      info.state = name(wire::StepState::ready);

    // Quote the error only if it is the latest result. A `pending` result is newer than any error.
    const bool has_last_attempt_failed = progress.errors > 0 && !progress.pending_since_ms;
    if (!has_last_attempt_failed) return subject;
    return fmt::format("{}: attempt {} failed ({}); the next retry is in {}", subject, progress.attempts,
                       progress.last_error, humanize_duration(next_in_ms));
  }

  // Describe the attempt in flight. An HTTP request does not pass through Delivery, so nothing more is known
  // about it.
  info.state = name(is_compensation ? wire::StepState::compensating : wire::StepState::running);
  info.attempted_ms = number(progress.start_time_ms);
  const sagas::Attempt attempt{.saga = id,
                               .task = progress.task,
                               .number = progress.attempts,
                               .was_completed = progress.was_completed};
  const auto delivery = leader.delivery.find_progress(id.xid, step_key(attempt));
  if (!delivery) return subject;

  // A command that still waits for a participant has not started, so show its step as ready.
  const std::string& call = is_compensation ? *step.compensation : step.call;
  if (delivery->state == CommandState::waiting) {
    info.state = name(wire::StepState::ready);
    return fmt::format("{}: no process that serves {} is connected", subject, call);
  }
  info.process = leader.delivery.process_name(delivery->session);
  return fmt::format("{} by {}", subject, info.process);
}

// The query string of a URL may contain an API key or a signature.
std::string redact_query(const std::string& call) {
  const std::size_t query = sagas::is_http_call(call) ? call.find_first_of("?#") : std::string::npos;
  return query == std::string::npos ? call : call.substr(0, query + 1) + "REDACTED";
}

wire::AdminActionInfo to_action_info(const sagas::AdminAction& action, const sagas::Saga& saga) {
  wire::AdminActionInfo info;
  info.action = name(action.kind);
  if (action.kind == sagas::AdminAction::Kind::skip || action.kind == sagas::AdminAction::Kind::new_key)
    info.step = saga.definition().steps[action.step].name;
  info.at_ms = number(action.timestamp_ms);
  info.operator_name = action.operator_name;
  info.reason = action.reason;
  return info;
}

wire::StepInfo to_step_info(const sagas::Saga& saga, std::size_t index, ValueBudget& budget) {
  const sagas::Step& step = saga.definition().steps[index];
  const sagas::Saga::StepStatus& status = saga.steps()[index];

  wire::StepInfo info;
  info.name = step.name;
  info.kind = name(step.kind);
  info.call = redact_query(step.call);
  info.signal = step.signal;
  if (step.when) info.condition = to_string(*step.when);

  const wire::StepState state = shown_step_state(saga, index);
  info.state = name(state);
  info.pivot = step.pivot;
  if (status.ready) info.ready_ms = number(status.ready->time_ms);
  info.due_ms = number(saga.timer_ms(index).value_or(0));
  info.timed_out = status.timed_out;

  // A blocked step and an unusable output store an error in place of the output.
  if (status.state == sagas::StepState::blocked) {
    if (state == wire::StepState::blocked) info.last_error = status.output.text;
  } else if (status.output.is_unusable) {
    info.output_error = status.output.text;
  } else if (budget.admit(status.output.text)) {
    info.output = status.output.text;
  } else {
    info.__set_output_omitted(true);
  }
  return info;
}

// Sets the saga's activity and the cause of its wait if the step, which is in `state`, sleeps or awaits a signal.
void add_step_wait(SagaInfo& info, const wire::StepInfo& step, wire::StepState state, std::int64_t now_ms) {
  const auto remaining = [&] {
    return humanize_duration(static_cast<std::uint64_t>(std::max<std::int64_t>(step.due_ms - now_ms, 0)));
  };

  if (state == wire::StepState::sleeping) {
    info.activity = name(wire::SagaActivity::sleeping);
    info.blocked_on = fmt::format("the end of sleep {}, in {}", step.name, remaining());
  } else if (state == wire::StepState::awaiting_signal) {
    info.activity = name(wire::SagaActivity::awaiting_signal);
    info.blocked_on = "the signal " + step.signal + (step.due_ms == 0 ? "" : ", for up to " + remaining());
  }
}

// Adds the leader's view of the function of a saga as code.
void add_run(SagaInfo& info, const sagas::SagaId& id, const SagaRuns& runs) {
  if (const auto problem = runs.problems().find(id); problem != runs.problems().end())
    info.run_error = problem->second.message;

  const std::optional<std::string> process = runs.process(id);
  if (!process) return;
  info.process = *process;

  // The function is the cause of the wait only if no step is.
  if (!info.blocked_on.empty()) return;
  if (!process->empty()) {
    info.blocked_on = "its function in " + *process;
  } else if (!info.run_error.empty()) {
    info.blocked_on = "the next run of its function";
  } else {
    info.blocked_on = fmt::format("a process that defines {}", info.name);
    if (!runs.is_defined(info.name)) info.activity = name(wire::SagaActivity::unassigned);
  }
}

// Adds the leader's view of an unfinished saga.
void add_leader_state(SagaInfo& info, const sagas::SagaId& id, const sagas::Saga& saga,
                      const SagaService& service) {
  for (const Progress& item : service.scheduler().progress(id)) {
    const sagas::Step& step = saga.definition().steps[item.task.step];
    std::string blocker = add_progress(info.steps[item.task.step], id, saga, item, service.context());
    if (const auto transaction = saga.pending_transaction(item.task)) {
      blocker = fmt::format("all branches of transactional step {} to commit: see `vow tx show {}`",
                            step.name, to_string(*transaction));
    }

    // Prefer a failing step, which is the most informative.
    if (info.blocked_on.empty() || item.errors > 0 || item.is_blocked) info.blocked_on = std::move(blocker);
    if (item.is_blocked) info.activity = name(wire::SagaActivity::blocked);
  }

  // Without a call in progress, the first sleep or wait for a signal is the cause.
  for (std::size_t i = 0; i < info.steps.size() && info.blocked_on.empty(); ++i) {
    add_step_wait(info, info.steps[i], shown_step_state(saga, i), number(service.context().clock_ms()));
  }
  if (saga.is_open()) add_run(info, id, service.runs());

  // No step starts before the saga's transaction has finished.
  if (const txn::Transaction* const starter = service.transactions().open().find(id.xid)) {
    info.blocked_on = fmt::format("the unfinished branches ({}) of its transaction: see `vow tx show {}`",
                                  starter->unfinished(), to_string(id.xid));
  }
}

// Adds the properties that are fixed when the saga starts.
void add_saga_definition(SagaInfo& info, const sagas::SagaId& id, const sagas::Definition& definition) {
  info.name = definition.name;
  info.input = definition.input;
  info.is_code = definition.is_code;
  info.labels = definition.labels;
  info.principal = definition.principal;
  if (definition.key) info.key = definition.key->text;
  info.generated_key = definition.key && definition.key->is_generated;
  if (definition.on_end) info.on_end = to_string(id.follow_up());
}

wire::SignalInfo to_signal_info(const sagas::Signal& signal, ValueBudget& budget) {
  wire::SignalInfo info;
  info.name = signal.name;
  if (budget.admit(signal.body)) {
    info.body = signal.body.empty() ? "null" : signal.body;
  } else {
    info.__set_body_omitted(true);
  }
  return info;
}

}  // namespace

SagaInfo to_info(const sagas::SagaId& id, const sagas::Saga& saga, const SagaService* service) {
  SagaInfo info;
  info.saga = to_string(id);
  add_saga_definition(info, id, saga.definition());
  info.state = name(saga.state());
  info.reason = format_abort_reason(saga);
  info.start_time_ms = number(saga.start_time_ms());
  info.deadline_ms = number(saga.deadline_ms());
  info.paused = saga.is_paused();
  info.suspended = saga.is_suspended();

  const sagas::StepOutput result = saga.result();
  if (result.is_unusable) {
    info.result_error = result.text;
  } else if (!result.text.empty()) {
    info.__set_result(result.text);
  }

  ValueBudget budget;
  for (std::size_t i = 0; i < saga.steps().size(); ++i) info.steps.push_back(to_step_info(saga, i, budget));
  for (const sagas::Signal& signal : saga.signals()) info.signals.push_back(to_signal_info(signal, budget));
  for (const sagas::AdminAction& item : saga.actions()) info.actions.push_back(to_action_info(item, saga));

  // Only the leader knows what an unfinished saga waits for.
  if (saga.is_finished() || service == nullptr) return info;
  add_leader_state(info, id, saga, *service);
  if (saga.is_paused()) {
    info.activity = name(saga.is_suspended() ? wire::SagaActivity::suspended : wire::SagaActivity::paused);
    info.blocked_on = saga.is_suspended()
                          ? "an operator to check it after the restore; see `vow recover list`"
                          : "an operator to resume it";
  }
  return info;
}

SagaInfo to_info(const RecentSagas::Finished& ended) {
  SagaInfo entry = to_info(ended.id, ended.saga, nullptr);
  entry.end_time_ms = number(ended.at_ms);
  return entry;
}

}  // namespace vow::services
