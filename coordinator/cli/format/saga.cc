#include "coordinator/cli/format/saga.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "coordinator/cli/format/table.h"
#include "coordinator/common/base/units.h"

namespace vow::cli {
namespace {

std::string saga_state_in_words(const std::string& state) {
  static const std::map<std::string, std::string> sentences{
      {"running", "It is running."},
      {"compensating", "It has turned back, and undoes what was done."},
      {"done", "It is done."},
      {"compensated", "It has turned back, and everything is undone."},
      {"forced", "An operator has ended it as it was: steps that were at work may still have taken effect."}};
  const auto found = sentences.find(state);
  return found == sentences.end() ? fmt::format("It is {}.", cleaned(state)) : found->second;
}

std::string times_of_saga(const Json& saga, std::uint64_t now_ms) {
  const auto ago = [&](const char* what) {
    const std::uint64_t at = saga.number(what);
    return about(now_ms > at ? now_ms - at : 0) + " ago";
  };
  std::string text = "Begun " + ago("begun_ms");
  if (saga.number("ended_ms") != 0) return text + ", ended " + ago("ended_ms") + ".";
  const std::uint64_t deadline = saga.number("deadline_ms");
  return text + (deadline > now_ms
                     ? fmt::format("; it turns back in {} unless it is done by then, or past its pivot.",
                                   about(deadline - now_ms))
                     : "; its deadline was " + ago("deadline_ms") + ".");
}

// What the eye looks for first.
std::string mark_of(const Json& step) {
  static const std::map<std::string, std::string> marks{{"done", "+"},   {"at_work", ">"}, {"undoing", "<"},
                                                        {"undone", "-"}, {"refused", "x"}, {"doubtful", "?"}};
  const auto found = marks.find(step.text("state"));
  return step.text("last_error").empty() ? (found == marks.end() ? "" : found->second) : "!";
}

std::string name_of(const Json& step) { return step.text("name") + (step.truth("pivot") ? " (pivot)" : ""); }

std::string steps_of(const Json& saga, bool colour) {
  if (saga.number("ended_ms") != 0) {
    Table table({"", "STEP", "STATE", "DONE BY"});
    for (const Json& step : saga.list("steps"))
      table.row({mark_of(step), name_of(step), step.text("state"), step.text("call")});
    return table.text(colour);
  }
  Table table({"", "STEP", "STATE", "ATTEMPTS", "NEXT IN", "LAST ERROR", "DONE BY"});
  for (const Json& step : saga.list("steps")) {
    const std::uint64_t attempts = step.number("attempts");
    const std::uint64_t next = step.number("next_attempt_in_ms");
    const std::string at = step.text("at");
    table.row({mark_of(step), name_of(step), step.text("state"),
               attempts == 0 ? "" : std::to_string(attempts), next == 0 ? "" : about(next),
               step.text("last_error"), step.text("call") + (at.empty() ? "" : " at " + at)});
  }
  return table.text(colour);
}

// Only if not all went well at once.
std::string attempts_of(const Json& saga, std::uint64_t now_ms, bool colour) {
  if (saga.member("attempts").isEmpty()) return {};
  const std::vector<Json> attempts = saga.list("attempts");
  const auto went_well = [](const Json& each) { return each.text("came_to") == "done"; };
  if (std::all_of(attempts.begin(), attempts.end(), went_well)) return {};
  constexpr std::size_t shown_max = 20;
  Table table({"ANSWERED", "ATTEMPT", "CAME TO", "TOOK", "WHY"});
  for (std::size_t i = attempts.size() - std::min(attempts.size(), shown_max); i < attempts.size(); ++i) {
    const Json& each = attempts[i];
    const std::uint64_t at = each.number("at_ms");
    table.row({about(now_ms > at ? now_ms - at : 0) + " ago",
               fmt::format("{} {}, {}", each.truth("undoes") ? "undo" : "do", each.text("step"),
                           each.number("nth")),
               each.text("came_to"), about(each.number("took_ms")), each.text("text")});
  }
  return "\n" + table.text(colour);
}

std::string acts_of(const Json& saga, std::uint64_t now_ms) {
  std::string text;
  for (const Json& act : saga.list("acts")) {
    const std::uint64_t at = act.number("at_ms");
    const std::string step = act.text("step");
    text += fmt::format("\n{} ago: {}{} by {}: {}\n", about(now_ms > at ? now_ms - at : 0), act.text("act"),
                        step.empty() ? "" : " " + cleaned(step), cleaned(act.text("who")),
                        cleaned(act.text("why")));
  }
  return text;
}

std::string advice_on_saga(const Json& saga, const std::string& id) {
  if (saga.truth("paused")) return fmt::format("\nLet it go on: vow saga resume {} --reason ...\n", id);
  for (const Json& step : saga.list("steps")) {
    if (step.text("last_error").empty()) continue;
    const bool undoes = saga.text("state") == "compensating";
    return fmt::format(
        "\nIt is tried again by itself. Once the cause is mended, `vow saga retry {0} --reason ...` does so "
        "at once.\n"
        "If {1} can never be {2}, do that by hand, and then: vow saga skip {0} {1}{3} --reason ...\n",
        id, cleaned(step.text("name")), undoes ? "undone" : "done", undoes ? " --undone" : "");
  }
  return {};
}

}  // namespace

std::string describe_saga(const Json& saga, std::uint64_t now_ms, bool colour) {
  const std::string id = cleaned(saga.text("saga"));
  std::string text = fmt::format("Saga {}: {}\n{}\n{}\n", id, cleaned(saga.text("name")),
                                 saga_state_in_words(saga.text("state")), times_of_saga(saga, now_ms));
  if (const std::string reason = cleaned(saga.text("reason")); !reason.empty())
    text += fmt::format("It turned back because: {}.\n", reason);
  if (const std::string waits = cleaned(saga.text("waiting_for")); !waits.empty())
    text += fmt::format("It is waiting for {}.\n", waits);
  text += "\n" + steps_of(saga, colour) + attempts_of(saga, now_ms, colour);
  if (saga.number("ended_ms") != 0) return text + acts_of(saga, now_ms);
  return text + acts_of(saga, now_ms) + advice_on_saga(saga, id);
}

}  // namespace vow::cli
