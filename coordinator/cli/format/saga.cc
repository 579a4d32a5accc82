#include "coordinator/cli/format/saga.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"

namespace vow::cli {
namespace {

std::string saga_state_in_words(const std::string& state) {
  static const std::map<std::string, std::string> sentences{
      {"running", "State: running"},
      {"compensating", "State: compensating (aborted; compensation is in progress)"},
      {"completed", "State: completed"},
      {"compensated", "State: compensated (aborted; compensation is complete)"},
      {"forced", "State: forced (terminated by an operator; steps in flight may still have taken effect)"}};
  const auto found = sentences.find(state);
  return found == sentences.end() ? fmt::format("State: {}", cleaned(state)) : found->second;
}

std::string times_of_saga(const wire::SagaShown& saga, std::int64_t now_ms) {
  std::string text = "Started " + ago(saga.begun_ms, now_ms);
  if (saga.ended_ms != 0) return text + ", ended " + ago(saga.ended_ms, now_ms) + ".";
  const std::int64_t deadline = saga.deadline_ms;
  return text + (deadline > now_ms
                     ? fmt::format("; aborts in {} unless it completes or passes its pivot first.",
                                   about(deadline - now_ms))
                     : "; deadline passed " + ago(saga.deadline_ms, now_ms) + ".");
}

// Returns a one-character status symbol.
std::string mark_of(const wire::StepShown& step) {
  static const std::map<std::string, std::string> marks{{"completed", "+"},    {"running", ">"},
                                                        {"compensating", "<"}, {"compensated", "-"},
                                                        {"refused", "x"},      {"in_doubt", "?"}};
  const auto found = marks.find(step.state);
  return step.last_error.empty() ? (found == marks.end() ? "" : found->second) : "!";
}

std::string name_of(const wire::StepShown& step) { return step.name + (step.pivot ? " (pivot)" : ""); }

std::string steps_of(const wire::SagaShown& saga, bool colour) {
  if (saga.ended_ms != 0) {
    Table table({"", "STEP", "STATE", "CALL"});
    for (const wire::StepShown& step : saga.steps)
      table.row({mark_of(step), name_of(step), step.state, step.call});
    return table.text(colour);
  }
  Table table({"", "STEP", "STATE", "ATTEMPTS", "RETRY IN", "LAST ERROR", "CALL"});
  for (const wire::StepShown& step : saga.steps) {
    const std::int64_t attempts = step.attempts;
    const std::int64_t next = step.next_attempt_in_ms;
    const std::string at = step.at;
    table.row({mark_of(step), name_of(step), step.state, attempts == 0 ? "" : std::to_string(attempts),
               next == 0 ? "" : about(next), step.last_error, step.call + (at.empty() ? "" : " at " + at)});
  }
  return table.text(colour);
}

// Returns the latest attempts, or an empty string if all attempts succeeded.
std::string attempts_of(const wire::SagaShown& saga, std::int64_t now_ms, bool colour) {
  const auto& attempts = saga.attempts;
  const auto went_well = [](const wire::AttemptShown& each) { return each.came_to == "completed"; };
  if (std::all_of(attempts.begin(), attempts.end(), went_well)) return {};
  constexpr std::size_t shown_max = 20;
  Table table({"TIME", "ATTEMPT", "RESULT", "DURATION", "ERROR"});
  for (std::size_t i = attempts.size() - std::min(attempts.size(), shown_max); i < attempts.size(); ++i) {
    const wire::AttemptShown& each = attempts[i];
    table.row({ago(each.at_ms, now_ms),
               fmt::format("{} {}, {}", each.undoes ? "compensate" : "execute", each.step, each.nth), each.came_to,
               about(each.took_ms), each.text});
  }
  return "\n" + table.text(colour);
}

std::string acts_of(const wire::SagaShown& saga, std::int64_t now_ms) {
  std::string text;
  for (const wire::ActShown& act : saga.acts) {
    const std::string step = act.step;
    text += fmt::format("\n{}: {}{} by {}: {}\n", ago(act.at_ms, now_ms), act.act,
                        step.empty() ? "" : " " + cleaned(step), cleaned(act.who), cleaned(act.why));
  }
  return text;
}

std::string advice_on_saga(const wire::SagaShown& saga, const std::string& id) {
  if (saga.paused) return fmt::format("\nThe saga is paused. To resume it: vow saga resume {} --reason ...\n", id);
  for (const wire::StepShown& step : saga.steps) {
    if (step.last_error.empty()) continue;
    const bool undoes = saga.state == "compensating";
    return fmt::format(
        "\nThe step is retried automatically. To retry immediately: vow saga retry {0} --reason ...\n"
        "If {1} can never be {2}, do it manually, then run: vow saga skip {0} {1}{3} --reason ...\n",
        id, cleaned(step.name), undoes ? "compensated" : "completed", undoes ? " --compensated" : "");
  }
  return {};
}

}  // namespace

std::string describe_saga(const wire::SagaShown& saga, std::int64_t now_ms, bool colour) {
  const std::string id = cleaned(saga.saga);
  std::string text = fmt::format("Saga {}: {}\n{}\n{}\n", id, cleaned(saga.name),
                                 saga_state_in_words(saga.state), times_of_saga(saga, now_ms));
  if (const std::string reason = cleaned(saga.reason); !reason.empty())
    text += fmt::format("Abort reason: {}\n", reason);
  if (const std::string waits = cleaned(saga.waiting_for); !waits.empty())
    text += fmt::format("Blocked on: {}\n", waits);
  text += "\n" + steps_of(saga, colour) + attempts_of(saga, now_ms, colour);
  if (saga.ended_ms != 0) return text + acts_of(saga, now_ms);
  return text + acts_of(saga, now_ms) + advice_on_saga(saga, id);
}

}  // namespace vow::cli
