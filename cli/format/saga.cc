#include "cli/format/saga.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "coordinator/state/saga/step_scheduler.h"

namespace vow::cli {
namespace {

std::string format_saga_state(const std::string& state) {
  static const std::map<std::string_view, std::string> descriptions{
      {name(wire::SagaState::running), "State: running"},
      {name(wire::SagaState::compensating), "State: compensating (aborted; compensation is in progress)"},
      {name(wire::SagaState::completed), "State: completed"},
      {name(wire::SagaState::compensated), "State: compensated (aborted; compensation is complete)"},
      {name(wire::SagaState::forced),
       "State: forced (terminated by an operator; steps in flight may still have taken effect)"}};
  const auto found = descriptions.find(state);
  return found == descriptions.end() ? fmt::format("State: {}", sanitize(state)) : found->second;
}

std::string format_saga_times(const wire::SagaInfo& saga, std::int64_t now_ms) {
  std::string text = "Started " + ago(saga.start_time_ms, now_ms);
  if (saga.end_time_ms != 0) return text + ", ended " + ago(saga.end_time_ms, now_ms) + ".";
  if (saga.deadline_ms <= now_ms) return text + "; deadline passed " + ago(saga.deadline_ms, now_ms) + ".";
  return text + fmt::format("; aborts in {} unless it completes or passes its pivot first.",
                            humanize_duration(saga.deadline_ms - now_ms));
}

// Returns a one-character status symbol.
std::string step_symbol(const wire::StepInfo& step) {
  static const std::map<std::string_view, std::string> symbols{
      {name(wire::StepState::completed), "+"},      {name(wire::StepState::running), ">"},
      {name(wire::StepState::compensating), "<"},   {name(wire::StepState::compensated), "-"},
      {name(wire::StepState::refused), "x"},        {name(wire::StepState::in_doubt), "?"},
      {name(wire::StepState::skipped), "."},        {name(wire::StepState::sleeping), "~"},
      {name(wire::StepState::awaiting_signal), "~"}};
  if (!step.last_error.empty()) return "!";
  const auto found = symbols.find(step.state);
  return found == symbols.end() ? "" : found->second;
}

std::string step_label(const wire::StepInfo& step) { return step.name + (step.pivot ? " (pivot)" : ""); }

// Describes what the step does: its call, its sleep or its wait.
std::string step_action(const wire::StepInfo& step, std::int64_t now_ms) {
  std::string text = step.kind == name(sagas::StepKind::call) ? step.call : step.kind;
  if (!step.signal.empty()) text += " " + step.signal;
  if (!step.process.empty()) text += " at " + step.process;
  if (step.due_ms != 0) {
    text += fmt::format(", {} in {}", step.kind == name(sagas::StepKind::sleep) ? "ends" : "times out",
                        humanize_duration(std::max<std::int64_t>(step.due_ms - now_ms, 0)));
  }
  if (step.timed_out) text += ", timed out";
  if (!step.condition.empty()) text += ", when " + step.condition;
  return text;
}

std::string format_steps(const wire::SagaInfo& saga, std::int64_t now_ms, bool color) {
  if (saga.end_time_ms != 0) {
    Table table({"", "STEP", "STATE", "CALL"});
    for (const wire::StepInfo& step : saga.steps) {
      table.row({step_symbol(step), step_label(step), step.state, step_action(step, now_ms)});
    }
    return table.text(color);
  }

  Table table({"", "STEP", "STATE", "ATTEMPTS", "RETRY IN", "LAST ERROR", "CALL"});
  for (const wire::StepInfo& step : saga.steps) {
    const std::int64_t attempts = step.attempts;
    const std::int64_t next = step.next_attempt_in_ms;
    table.row({step_symbol(step), step_label(step), step.state, attempts == 0 ? "" : std::to_string(attempts),
               next == 0 ? "" : humanize_duration(next), step.last_error, step_action(step, now_ms)});
  }
  return table.text(color);
}

// Returns one line for each property that the saga has.
std::string format_saga_properties(const wire::SagaInfo& saga) {
  std::string text;
  const auto line = [&](const std::string& name, const std::string& value) {
    if (!value.empty()) text += sanitize(name + ": " + value) + "\n";
  };

  if (!saga.generated_key) line("Key", saga.key);
  line("Labels", fmt::format("{}", fmt::join(saga.labels, ", ")));
  line("Started by", saga.principal);
  line("Abort reason", saga.reason);
  line("Waiting for", saga.blocked_on);
  line("Last run failed", saga.run_error);
  for (const wire::SignalInfo& received : saga.signals)
    line("Signal " + received.name, received.body_omitted ? "(too large to show)" : received.body);
  for (const wire::StepInfo& step : saga.steps) line("Unusable output of " + step.name, step.output_error);
  line("Result", saga.result);
  line("Unusable result", saga.result_error);
  if (!saga.on_end.empty()) {
    line("On end",
         saga.end_time_ms == 0 ? "called when the saga finishes" : "see vow saga show " + saga.on_end);
  }
  return text;
}

// Returns the latest attempts, or an empty string if all attempts succeeded.
std::string format_attempts(const wire::SagaInfo& saga, std::int64_t now_ms, bool color) {
  const auto& attempts = saga.attempts;
  const auto succeeded = [](const wire::AttemptInfo& attempt) {
    return attempt.result == name(sagas::AttemptResult::Kind::completed);
  };
  if (std::ranges::all_of(attempts, succeeded)) return {};

  constexpr std::size_t max_rows = 20;
  Table table({"TIME", "ATTEMPT", "RESULT", "DURATION", "ERROR"});
  const std::size_t first = attempts.size() - std::min(attempts.size(), max_rows);
  for (std::size_t i = first; i < attempts.size(); ++i) {
    const wire::AttemptInfo& attempt = attempts[i];
    table.row({ago(attempt.at_ms, now_ms),
               fmt::format("{} {}, {}", attempt.compensation ? "compensate" : "execute", attempt.step,
                           attempt.attempt),
               attempt.result, humanize_duration(attempt.duration_ms), attempt.error});
  }
  return "\n" + table.text(color);
}

std::string format_actions(const wire::SagaInfo& saga, std::int64_t now_ms) {
  std::string text;
  for (const wire::AdminActionInfo& action : saga.actions) {
    text += fmt::format("\n{}: {}{} by {}: {}\n", ago(action.at_ms, now_ms), action.action,
                        action.step.empty() ? "" : " " + sanitize(action.step),
                        sanitize(action.operator_name), sanitize(action.reason));
  }
  return text;
}

std::string step_remedy(const wire::SagaInfo& saga, const wire::StepInfo& step, const std::string& id) {
  const bool compensating = saga.state == name(wire::SagaState::compensating);
  const std::string skip = fmt::format("manually, then run: vow saga skip {} {}{} --reason ...\n", id,
                                       sanitize(step.name), compensating ? " --compensated" : "");
  if (step.state == name(wire::StepState::blocked)) {
    return fmt::format("\nA retry cannot succeed. {} the step {}", compensating ? "Compensate" : "Perform",
                       skip);
  }

  const std::string retry =
      step.rejected
          ? fmt::format(
                "\nThe step is retried slowly, with the same idempotency key. If the service has stored the "
                "rejection, fix its cause, verify that no attempt took effect, and run: vow saga retry {} "
                "--new-key --reason ...\n",
                id)
          : fmt::format(
                "\nThe step is retried automatically. To retry immediately: vow saga retry {} --reason ...\n",
                id);
  return fmt::format(
      "{}If {} can never be {}, pause the saga, and check that no attempt took effect.\n"
      "Do it {}Then resume the saga.\n",
      retry, sanitize(step.name), compensating ? "compensated" : "completed", skip);
}

std::string saga_remedy(const wire::SagaInfo& saga, const std::string& id) {
  if (saga.suspended) {
    return "\nThe saga was restored from a backup, and may have run further steps since. After `vow recover "
           "finish`,\nskip those steps before you resume it, or they may run twice. See "
           "docs/operate/runbooks/restore.md.\n";
  }
  if (saga.paused) {
    return fmt::format("\nThe saga is paused. To resume it: vow saga resume {} --reason ...\n", id);
  }

  for (const wire::StepInfo& step : saga.steps) {
    if (!step.last_error.empty()) return step_remedy(saga, step, id);
  }
  if (!saga.run_error.empty()) {
    return "\nThe function is retried automatically. Run a process whose code matches the recorded steps and "
           "succeeds.\n";
  }

  if (saga.activity == name(wire::SagaActivity::unassigned)) {
    return "\nThe saga resumes as soon as a process that defines it connects.\n";
  }
  for (const wire::StepInfo& step : saga.steps) {
    if (step.state == name(wire::StepState::awaiting_signal)) {
      return fmt::format("\nTo send the signal: vow saga signal {} {} --body JSON\n", id,
                         sanitize(step.signal));
    }
  }
  return {};
}

}  // namespace

std::string describe_saga(const wire::SagaInfo& saga, std::int64_t now_ms, bool color) {
  const std::string id = sanitize(saga.saga);
  std::string text = fmt::format("Saga {}{}{}\n{}\n", id, saga.name.empty() ? "" : ": " + sanitize(saga.name),
                                 saga.is_code ? " (as code)" : "", format_saga_state(saga.state));
  if (saga.start_time_ms != 0) text += format_saga_times(saga, now_ms) + "\n";
  text += format_saga_properties(saga);

  if (!saga.steps.empty()) text += "\n" + format_steps(saga, now_ms, color);
  text += format_attempts(saga, now_ms, color);
  text += format_actions(saga, now_ms);
  if (saga.end_time_ms == 0) text += saga_remedy(saga, id);
  return text;
}

}  // namespace vow::cli
