#include "coordinator/cli/format/saga.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"

namespace vow::cli {
namespace {

std::string format_saga_state(const std::string& state) {
  static const std::map<std::string, std::string> descriptions{
      {"running", "State: running"},
      {"compensating", "State: compensating (aborted; compensation is in progress)"},
      {"completed", "State: completed"},
      {"compensated", "State: compensated (aborted; compensation is complete)"},
      {"forced", "State: forced (terminated by an operator; steps in flight may still have taken effect)"}};
  const auto found = descriptions.find(state);
  return found == descriptions.end() ? fmt::format("State: {}", sanitize(state)) : found->second;
}

std::string format_saga_times(const wire::SagaInfo& saga, std::int64_t now_ms) {
  std::string text = "Started " + ago(saga.start_time_ms, now_ms);
  if (saga.end_time_ms != 0) return text + ", ended " + ago(saga.end_time_ms, now_ms) + ".";
  const std::int64_t deadline = saga.deadline_ms;
  return text + (deadline > now_ms
                     ? fmt::format("; aborts in {} unless it completes or passes its pivot first.",
                                   humanize_duration(deadline - now_ms))
                     : "; deadline passed " + ago(saga.deadline_ms, now_ms) + ".");
}

// Returns a one-character status symbol.
std::string step_symbol(const wire::StepInfo& step) {
  static const std::map<std::string, std::string> symbols{{"completed", "+"},    {"running", ">"},
                                                          {"compensating", "<"}, {"compensated", "-"},
                                                          {"refused", "x"},      {"in_doubt", "?"}};
  const auto found = symbols.find(step.state);
  return step.last_error.empty() ? (found == symbols.end() ? "" : found->second) : "!";
}

std::string step_label(const wire::StepInfo& step) { return step.name + (step.pivot ? " (pivot)" : ""); }

std::string format_steps(const wire::SagaInfo& saga, bool color) {
  if (saga.end_time_ms != 0) {
    Table table({"", "STEP", "STATE", "CALL"});
    for (const wire::StepInfo& step : saga.steps)
      table.row({step_symbol(step), step_label(step), step.state, step.call});
    return table.text(color);
  }
  Table table({"", "STEP", "STATE", "ATTEMPTS", "RETRY IN", "LAST ERROR", "CALL"});
  for (const wire::StepInfo& step : saga.steps) {
    const std::int64_t attempts = step.attempts;
    const std::int64_t next = step.next_attempt_in_ms;
    table.row({step_symbol(step), step_label(step), step.state, attempts == 0 ? "" : std::to_string(attempts),
               next == 0 ? "" : humanize_duration(next), step.last_error,
               step.call + (step.process.empty() ? "" : " at " + step.process)});
  }
  return table.text(color);
}

// Returns the latest attempts, or an empty string if all attempts succeeded.
std::string format_attempts(const wire::SagaInfo& saga, std::int64_t now_ms, bool color) {
  const auto& attempts = saga.attempts;
  const auto succeeded = [](const wire::AttemptInfo& attempt) { return attempt.result == "completed"; };
  if (std::ranges::all_of(attempts, succeeded)) return {};
  constexpr std::size_t max_rows = 20;
  Table table({"TIME", "ATTEMPT", "RESULT", "DURATION", "ERROR"});
  for (std::size_t i = attempts.size() - std::min(attempts.size(), max_rows); i < attempts.size(); ++i) {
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

std::string saga_remedy(const wire::SagaInfo& saga, const std::string& id) {
  if (saga.paused)
    return fmt::format("\nThe saga is paused. To resume it: vow saga resume {} --reason ...\n", id);
  for (const wire::StepInfo& step : saga.steps) {
    if (step.last_error.empty()) continue;
    const bool compensating = saga.state == "compensating";
    return fmt::format(
        "\nThe step is retried automatically. To retry immediately: vow saga retry {0} --reason ...\n"
        "If {1} can never be {2}, do it manually, then run: vow saga skip {0} {1}{3} --reason ...\n",
        id, sanitize(step.name), compensating ? "compensated" : "completed",
        compensating ? " --compensated" : "");
  }
  return {};
}

}  // namespace

std::string describe_saga(const wire::SagaInfo& saga, std::int64_t now_ms, bool color) {
  const std::string id = sanitize(saga.saga);
  std::string text = fmt::format("Saga {}: {}\n{}\n{}\n", id, sanitize(saga.name),
                                 format_saga_state(saga.state), format_saga_times(saga, now_ms));
  if (!saga.reason.empty()) text += fmt::format("Abort reason: {}\n", sanitize(saga.reason));
  if (!saga.blocked_on.empty()) text += fmt::format("Blocked on: {}\n", sanitize(saga.blocked_on));
  text += "\n" + format_steps(saga, color) + format_attempts(saga, now_ms, color);
  if (saga.end_time_ms != 0) return text + format_actions(saga, now_ms);
  return text + format_actions(saga, now_ms) + saga_remedy(saga, id);
}

}  // namespace vow::cli
