#include "coordinator/service/saga/saga_view.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/common/base/units.h"

namespace vow::services {
namespace {

using Progress = sagas::StepScheduler::Progress;

// Returns the step's state from the replicated state alone.
std::string step_state_name(const sagas::Saga& saga, std::size_t step) {
  const bool is_aborted = saga.abort_reason().has_value();
  if (is_aborted && saga.abort_reason()->refused_step == step) return "refused";
  switch (saga.step_state(step)) {
    case sagas::StepState::completed:
      return "completed";
    case sagas::StepState::in_doubt:
      return "in_doubt";
    case sagas::StepState::compensated:
      return "compensated";
    case sagas::StepState::waiting:
      break;
  }
  return is_aborted ? "not_started" : "waiting";
}

// Adds the leader's progress to `info`, and returns a description of what the step is blocked on.
std::string add_progress(wire::StepInfo& info, const sagas::SagaId& id, const sagas::Step& step,
                         const Progress& progress, const LeaderContext& leader) {
  const bool is_compensation = progress.task.compensation;
  info.attempts = number(std::uint64_t{progress.attempts});
  info.last_error = progress.last_error;
  std::string subject =
      fmt::format("step {} to be {}", step.name, is_compensation ? "compensated" : "executed");
  if (progress.next_ms) {
    const std::uint64_t now_ms = leader.clock_ms();
    const std::uint64_t next_in_ms = *progress.next_ms - std::min(*progress.next_ms, now_ms);
    info.next_attempt_in_ms = number(next_in_ms);
    if (info.state == "waiting") info.state = "ready";
    if (progress.errors == 0) return subject;
    return fmt::format("{}: attempt {} failed ({}); the next retry is in {}", subject, progress.attempts,
                       progress.last_error, humanize_duration(next_in_ms));
  }
  info.state = is_compensation ? "compensating" : "running";
  info.attempted_ms = number(progress.start_time_ms);
  const auto delivery =
      leader.delivery.find_progress(id.xid, step_key({.saga = id,
                                                      .task = progress.task,
                                                      .number = progress.attempts,
                                                      .was_completed = progress.was_completed}));
  const std::string& call = is_compensation ? *step.compensation : step.call;
  if (!delivery) return subject;
  if (delivery->state == CommandState::waiting) {
    info.state = "ready";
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
  if (action.kind == sagas::AdminAction::Kind::skip) info.step = saga.definition().steps[action.step].name;
  info.at_ms = number(action.timestamp_ms);
  info.operator_name = action.operator_name;
  info.reason = action.reason;
  return info;
}

}  // namespace

std::string format_abort_reason(const sagas::Saga& saga) {
  if (!saga.abort_reason()) return {};
  const auto refused = saga.abort_reason()->refused_step;
  return (refused ? "step " + saga.definition().steps[*refused].name + " refused: " : "") +
         saga.abort_reason()->message;
}

SagaInfo to_info(const sagas::SagaId& id, const sagas::Saga& saga, const SagaService* service) {
  SagaInfo info;
  info.saga = to_string(id);
  info.name = saga.definition().name;
  info.state = name(saga.state());
  info.reason = format_abort_reason(saga);
  info.start_time_ms = number(saga.start_time_ms());
  info.deadline_ms = number(saga.deadline_ms());
  info.input = saga.definition().input;
  info.paused = saga.is_paused();
  info.suspended = saga.is_suspended();
  for (std::size_t i = 0; i < saga.steps().size(); ++i) {
    const sagas::Step& step = saga.definition().steps[i];
    wire::StepInfo& entry = info.steps.emplace_back();
    entry.name = step.name;
    entry.call = redact_query(step.call);
    entry.state = step_state_name(saga, i);
    entry.pivot = step.pivot;
    entry.output = saga.step_output(i);
  }
  for (const sagas::AdminAction& item : saga.actions()) info.actions.push_back(to_action_info(item, saga));
  if (saga.is_finished() || service == nullptr) return info;
  for (const Progress& item : service->scheduler().progress(id)) {
    std::string blocker = add_progress(info.steps[item.task.step], id,
                                       saga.definition().steps[item.task.step], item, service->context());
    if (const auto transaction = saga.pending_transaction(item.task))
      blocker = fmt::format("all branches of transactional step {} to commit: see `vow tx show {}`",
                            saga.definition().steps[item.task.step].name, to_string(*transaction));
    // Prefer a failing step, which is the most informative.
    if (info.blocked_on.empty() || item.errors > 0) info.blocked_on = std::move(blocker);
  }
  if (const txn::Transaction* const starter = service->transactions().open().find(id.xid))
    info.blocked_on = fmt::format("the unfinished branches ({}) of its transaction: see `vow tx show {}`",
                                  starter->unfinished(), to_string(id.xid));
  if (saga.is_paused()) info.blocked_on = "an operator to resume it";
  if (saga.is_suspended())
    info.blocked_on = "an operator to check it after the restore; see `vow recover list`";
  return info;
}

SagaInfo to_info(const RecentSagas::Finished& ended) {
  SagaInfo entry = to_info(ended.id, ended.saga, nullptr);
  entry.end_time_ms = number(ended.at_ms);
  return entry;
}

}  // namespace vow::services
