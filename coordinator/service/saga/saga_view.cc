#include "coordinator/service/saga/saga_view.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "coordinator/common/base/units.h"

namespace vow::services {
namespace {

using Progress = sagas::Attempts::Progress;

// Returns the step's state from the replicated state alone.
std::string state_of(const sagas::Saga& saga, std::size_t step) {
  const bool has_turned_back = saga.reason().has_value();
  if (has_turned_back && saga.reason()->refused == step) return "refused";
  switch (saga.state_of(step)) {
    case sagas::StepState::done:
      return "completed";
    case sagas::StepState::doubtful:
      return "in_doubt";
    case sagas::StepState::undone:
      return "compensated";
    case sagas::StepState::waiting:
      break;
  }
  return has_turned_back ? "not_started" : "waiting";
}

// Adds the leader's progress to `info`, and returns a description of what the step is blocked on.
std::string add_progress(wire::StepShown& shown, const sagas::SagaId& id, const sagas::Step& step,
                         const Progress& progress, const LeaderContext& leading) {
  const bool undoes = progress.task.compensates;
  shown.attempts = number(std::uint64_t{progress.attempts});
  shown.last_error = progress.last_error;
  const std::string what = fmt::format("step {} to be {}", step.name, undoes ? "compensated" : "executed");
  if (progress.next_ms) {
    const std::uint64_t now_ms = leading.clock_ms();
    const std::uint64_t next_in_ms = *progress.next_ms - std::min(*progress.next_ms, now_ms);
    shown.next_attempt_in_ms = number(next_in_ms);
    if (shown.state == "waiting") shown.state = "ready";
    if (progress.errors == 0) return what;
    return fmt::format("{}: attempt {} failed ({}); the next retry is in {}", what, progress.attempts,
                       progress.last_error, about(next_in_ms));
  }
  shown.state = undoes ? "compensating" : "running";
  shown.attempted_ms = number(progress.begun_ms);
  const auto delivery = leading.delivery.progress_of(
      id.xid, step_key({.saga = id, .task = progress.task, .nth = progress.attempts}));
  const std::string& call = undoes ? *step.compensate : step.call;
  if (!delivery) return what;
  if (delivery->place == Place::waiting) {
    shown.state = "ready";
    return fmt::format("{}: no process that serves {} is connected", what, call);
  }
  shown.at = leading.delivery.process_of(delivery->session);
  return fmt::format("{} by {}", what, shown.at);
}

wire::ActShown act_shown(const sagas::Act& act, const sagas::Saga& of) {
  wire::ActShown shown;
  shown.act = name(act.kind);
  if (act.kind == sagas::Act::Kind::skip) shown.step = of.definition().steps[act.step].name;
  shown.at_ms = number(act.at_ms);
  shown.who = act.who;
  shown.why = act.why;
  return shown;
}

}  // namespace

std::string reason_of(const sagas::Saga& saga) {
  if (!saga.reason()) return {};
  const auto refused = saga.reason()->refused;
  return (refused ? "step " + saga.definition().steps[*refused].name + " refused: " : "") +
         saga.reason()->text;
}

SagaShown shown(const sagas::SagaId& id, const sagas::Saga& saga, const SagaService* leading) {
  SagaShown shown;
  shown.saga = to_string(id);
  shown.name = saga.definition().name;
  shown.state = name(saga.state());
  shown.reason = reason_of(saga);
  shown.begun_ms = number(saga.begun_ms());
  shown.deadline_ms = number(saga.deadline_ms());
  shown.input = saga.definition().input;
  shown.paused = saga.is_paused();
  for (std::size_t i = 0; i < saga.steps().size(); ++i) {
    const sagas::Step& step = saga.definition().steps[i];
    wire::StepShown& one = shown.steps.emplace_back();
    one.name = step.name;
    one.call = step.call;
    one.state = state_of(saga, i);
    one.pivot = step.is_pivot;
    one.output = saga.output_of(i);
  }
  for (const sagas::Act& each : saga.acts()) shown.acts.push_back(act_shown(each, saga));
  if (saga.has_ended() || leading == nullptr) return shown;
  for (const Progress& each : leading->attempts().progress_of(id)) {
    std::string waits = add_progress(shown.steps[each.task.step], id, saga.definition().steps[each.task.step],
                                     each, leading->context());
    if (const auto transaction = saga.transaction_of(each.task))
      waits = fmt::format("all branches of transactional step {} to commit: see `vow tx show {}`",
                          saga.definition().steps[each.task.step].name, to_string(*transaction));
    // Prefer a failing step, which is the most informative.
    if (shown.waiting_for.empty() || each.errors > 0) shown.waiting_for = std::move(waits);
  }
  if (const txn::Transaction* const begins = leading->transactions().open().find(id.xid))
    shown.waiting_for =
        fmt::format("the unfinished branches ({}) of its transaction: see `vow tx show {}`",
                    begins->unfinished(), to_string(id.xid));
  if (saga.is_paused()) shown.waiting_for = "an operator to resume it";
  return shown;
}

SagaShown shown(const RecentSagas::Ended& ended) {
  SagaShown one = shown(ended.id, ended.saga, nullptr);
  one.ended_ms = number(ended.at_ms);
  return one;
}

}  // namespace vow::services
