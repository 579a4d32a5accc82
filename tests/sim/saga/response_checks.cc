// The part of EffectChecker that compares the responses to clients with the effects at the services.
#include <algorithm>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "tests/sim/saga/effect_checker.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

void EffectChecker::check_outcome(Execution& execution, const std::string& state, std::string_view result) {
  constexpr const char* matches_effects = "the outcome of a saga matches its effects";
  if (state == "compensating" || state == "compensated") observe_abort(execution);
  if (state == "running" || state == "compensating") return;
  world_.trace.line("{} is reported as {}", to_string(execution.id), state);
  execution.require(execution.outcome.empty() || execution.outcome == state,
                    "the outcome of a saga never changes",
                    fmt::format("it was {}, and is {}", execution.outcome, state));
  execution.require(state == "completed" || state == "compensated", matches_effects, "it is " + state);
  if (state == "completed") {
    const std::optional<std::uint64_t> count = parse_number(member_text(result, "steps"));
    execution.require(count.has_value(), "a completed saga has its result", result);
    execution.final_steps = count.value_or(0);
    execution.require(execution.final_steps >= execution.known_steps,
                      "a function ends its saga only after it has seen all steps", result);
    execution.known_steps = execution.final_steps;
    execution.observe_values(execution.final_steps, result);
    execution.require(!execution.is_aborted && !execution.missing_effect(), matches_effects,
                      "it is completed, but lacks an effect");
    world_.record_event(execution.plan().is_code ? Rare::planned_code_completed
                                                 : Rare::planned_saga_completed);
  } else if (const auto step = execution.remaining_effect()) {
    execution.require(false, matches_effects,
                      fmt::format("it is {}, but the effect of {} remains", state, plan_step_name(*step)));
  }
  execution.outcome = state;
}

// A request with other content is sent only after a start with its key has been acknowledged.
void EffectChecker::check_start(const Plan& plan, bool has_other_content, bool is_recovering,
                                const StatusResult& response) {
  const Order& order = orders_.at(plan.number);
  const bool is_conflict = !response && response.error().code == services::Code::conflict;
  if (!response && response.error().code == services::Code::invalid)
    throw Violation("a valid saga is accepted", response.error().message);
  if (!response && !is_conflict) return;
  if (is_conflict) world_.record_event(Rare::start_conflicted);
  if (is_conflict != has_other_content && !order.predates_restore && !may_have_expired(order)) {
    throw Violation("a start conflicts if and only if its key belongs to other content",
                    fmt::format("order {} {}", plan.number, is_conflict ? "conflicts" : "does not conflict"));
  }
  if (is_conflict) return;
  if (is_recovering && !response->duplicate && !plan.has_generated_key) {
    throw Violation("a cluster in recovery mode accepts no new key, since the lost history may have used it",
                    fmt::format("order {} has started {}", plan.number, response->saga));
  }
  const sagas::SagaId saga = sagas::parse_saga_id(response->saga).value();
  if (response->duplicate) world_.record_event(Rare::start_deduplicated);
  check_outcome(execution_of(plan, saga), response->state, response->result);
}

void EffectChecker::check_await(const Plan& plan, const sagas::SagaId& saga, const StatusResult& response) {
  Execution& execution = execution_of(plan, saga);
  if (response) return check_outcome(execution, response->state, response->result);
  const services::Code code = response.error().code;
  const bool is_gone = code == services::Code::unknown || code == services::Code::not_found;
  execution.require(!is_gone || may_have_expired(*execution.order),
                    "an outcome is available as long as its key", response.error().message);
}

void EffectChecker::check_signal(const Plan& plan, std::size_t step, const std::string& value,
                                 const wire::SignalResponse& response) {
  Execution& execution = execution_of(plan, sagas::parse_saga_id(response.saga).value());
  StepRecord& record = execution.steps[step];
  world_.trace.line("signal {} for {}/{}: {}", value, response.saga, plan_step_name(step),
                    to_string(response.result));
  if (response.result == wire::SignalResult::accepted) {
    world_.record_event(Rare::signal_accepted);
    record.is_signaled = true;
    execution.observe_value(step, value);
  } else if (response.result == wire::SignalResult::duplicate) {
    world_.record_event(Rare::signal_duplicate);
    record.is_signaled = true;
    if (!record.value.empty()) execution.observe_value(step, std::string(record.value));
  } else if (response.result == wire::SignalResult::timed_out) {
    world_.record_event(Rare::signal_timed_out);
    execution.observe_value(step, timed_out_value);
  } else {
    world_.record_event(Rare::signal_after_end);
    execution.require(!execution.missing_effect() || has_abort_cause(execution),
                      "a running saga accepts its signals", "a signal finds it finished");
  }
}

void EffectChecker::check_replay(const Plan& plan, const sagas::SagaId& saga, std::size_t step,
                                 const std::string& version, const wire::AddStepResponse& response) {
  Execution& execution = execution_of(plan, saga);
  if (response.outcome == wire::StepOutcome::mismatch) {
    world_.record_event(Rare::replay_mismatched);
    execution.require(plan.changed_step == step && execution.version != version,
                      "unchanged code matches the recorded steps", response.message);
  }
  if (response.outcome == wire::StepOutcome::suspended) world_.record_event(Rare::replay_suspended);
  if (response.outcome != wire::StepOutcome::completed) return;
  execution.observe_step(step);
  if (plan.changed_step == step) execution.observe_version(version);
  if (plan.steps[step].has_value()) execution.observe_value(step, member_text(response.output, "value"));
}

void EffectChecker::record_exception(const Plan& plan, const sagas::SagaId& saga, std::size_t outputs) {
  std::optional<std::size_t>& latest = execution_of(plan, saga).latest_exception;
  latest = std::max(latest.value_or(0), outputs);
}

std::string EffectChecker::version_of(const sagas::SagaId& saga) const {
  const auto it = executions_.find(saga);
  return it == executions_.end() ? std::string() : it->second.version;
}

}  // namespace vow::sim::coordinator
