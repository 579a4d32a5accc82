#include "tests/sim/saga/effect_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

void EffectChecker::Execution::require(bool condition, const char* invariant,
                                       std::string_view details) const {
  if (condition || is_exempt) return;
  throw Violation(invariant, fmt::format("saga {}: {}; its definition is {}", to_string(id), details,
                                         definition_json(plan())));
}

std::optional<std::size_t> EffectChecker::Execution::missing_effect() const {
  for (std::size_t i = 0; i < known_steps; ++i) {
    if (plan().steps[i].is_executed_call() && !steps[i].has_effect) return i;
  }
  return std::nullopt;
}

std::optional<std::size_t> EffectChecker::Execution::remaining_effect(std::size_t first) const {
  for (std::size_t i = first; i < steps.size(); ++i) {
    if (steps[i].has_effect) return i;
  }
  return std::nullopt;
}

// A step that consists of a compensation counts as an effect once the saga has passed it.
void EffectChecker::Execution::observe_step(std::size_t step) {
  require(outcome != "completed" || step < final_steps,
          "a function ends its saga only after it has seen all steps", plan_step_name(step) + " exists");
  known_steps = std::max(known_steps, step + 1);
  for (std::size_t i = 0; i < step; ++i) {
    const PlanStep& earlier = plan().steps[i];
    if (earlier.kind == PlanStep::Kind::compensation_only && !earlier.is_skipped && !steps[i].is_compensated)
      steps[i].has_effect = true;
  }
}

void EffectChecker::Execution::observe_version(const std::string& observed) {
  require(version.empty() || version == observed, "a function receives an output only for the recorded step",
          fmt::format("versions {} and {} have both passed the changed step", version, observed));
  version = observed;
}

void EffectChecker::Execution::observe_value(std::size_t step, std::string_view value) {
  StepRecord& record = steps[step];
  const std::string details =
      fmt::format("{} has the value '{}', and earlier had '{}'", plan_step_name(step), value, record.value);
  require(plan().steps[step].kind != PlanStep::Kind::call || !record.value.empty(),
          "a step completes only after it has taken effect", details);
  require(!value.empty() && (record.value.empty() || record.value == value), "a step has one output",
          details);
  require(!record.is_signaled || value != timed_out_value, "a step with an accepted signal does not time out",
          details);
  record.value = value;
}

void EffectChecker::Execution::observe_values(std::size_t count, std::string_view object) {
  require(member_text(object, "amount") == exact_amount, "values pass through unchanged", object);
  for (std::size_t i = 0; i < count; ++i) {
    if (plan().steps[i].has_value()) observe_value(i, member_text(object, plan_step_name(i)));
  }
}

const Plan& EffectChecker::add(Plan drawn) {
  orders_.push_back({.plan = std::move(drawn), .created_ms = true_ms()});
  return orders_.back().plan;
}

std::string EffectChecker::next_value() { return fmt::format("{}.000000000000000001", ++last_value_); }

EffectChecker::Execution& EffectChecker::execution_of(const Plan& plan, const sagas::SagaId& saga) {
  if (const auto known = executions_.find(saga); known != executions_.end()) {
    known->second.require(known->second.plan().number == plan.number, "a saga has one key",
                          fmt::format("it also belongs to order {}", plan.number));
    return known->second;
  }
  Order& order = orders_.at(plan.number);
  if (order.saga) {
    executions_.at(*order.saga)
        .require(may_have_expired(order), "a key starts one saga", to_string(saga) + " has the same key");
  }
  order.saga = saga;
  world_.trace.line("order {} is saga {}", plan.number, to_string(saga));
  return executions_[saga] = Execution{.id = saga,
                                       .order = &order,
                                       .is_exempt = order.predates_restore && !intact_.contains(saga),
                                       .steps = std::vector<StepRecord>(plan.steps.size()),
                                       .known_steps = plan.is_code ? 0 : plan.steps.size()};
}

bool EffectChecker::may_have_expired(const Order& order) const {
  return world_.options.has_fault(Chaos::wall_jump) || true_ms() >= order.created_ms + 600'000;
}

bool EffectChecker::has_abort_cause(const Execution& execution) const {
  const Plan& plan = execution.plan();
  // A wall clock may jump beyond any deadline.
  if (plan.may_give_up || execution.is_rejected || world_.options.has_fault(Chaos::wall_jump)) return true;
  for (std::size_t i = 0; i < plan.steps.size(); ++i) {
    const PlanStep& step = plan.steps[i];
    const bool must_be_signaled =
        step.kind == PlanStep::Kind::wait_for && !step.is_skipped && !step.has_default;
    if (must_be_signaled && !execution.steps[i].is_signaled) return true;
  }
  return execution.latest_exception && *execution.latest_exception >= execution.known_steps;
}

void EffectChecker::observe_abort(Execution& execution) const {
  execution.is_aborted = true;
  execution.require(has_abort_cause(execution), "a saga aborts only with a cause",
                    "it has no rejection, deadline, timeout or exception after its last step");
  execution.require(!execution.remaining_effect(execution.plan().pivot),
                    "a saga never aborts after its pivot", "the pivot has taken effect");
  execution.require(execution.outcome != "completed", "the outcome of a saga never changes",
                    "it has completed");
}

void EffectChecker::check_request(const RestCall& call, const RestSender& sender) {
  Execution& execution = execution_of(*call.plan, call.saga);
  world_.trace.line("node {} sends {}: {}", sender.node.value(), call.key, call.body);
  check_key(execution, call);
  execution.require(call.traceparent == plan_traceparent(*call.plan), "a saga keeps its trace context",
                    fmt::format("{} has '{}'", call.key, call.traceparent));
  if (call.kind == RestCall::Kind::on_end) {
    const std::string outcome = member_text(call.body, "outcome");
    check_outcome(execution, outcome, member_text(call.body, "result"));
    execution.require(execution.outcome == outcome, "on_end is called once the outcome is final", call.body);
    if (outcome == "completed") check_timers(execution, execution.final_steps, sender);
    return;
  }
  execution.require(!call.plan->steps[call.step].is_skipped, "a skipped step is neither sent nor compensated",
                    call.key);
  execution.observe_step(call.step);
  if (call.kind == RestCall::Kind::step) return check_step(execution, call, sender);
  check_compensation(execution, call);
}

void EffectChecker::check_key(Execution& execution, const RestCall& call) {
  std::map<std::string, bool>& keys = execution.keys[{call.kind, call.step}];
  if (!keys.empty() && !keys.contains(call.key)) {
    const bool may_change = call.kind == RestCall::Kind::step && call.step > call.plan->pivot &&
                            new_key_requests_.contains(call.saga) &&
                            std::ranges::all_of(keys, [](const auto& entry) { return entry.second; });
    execution.require(may_change, "only an operator changes a key, and only after its rejection", call.key);
    world_.record_event(Rare::rest_key_changed);
  }
  keys.emplace(call.key, false);
}

void EffectChecker::check_step(Execution& execution, const RestCall& call, const RestSender& sender) {
  execution.observe_values(call.step, call.body);
  if (call.plan->changed_step == call.step) execution.observe_version(member_text(call.body, "version"));
  check_timers(execution, call.step, sender);
  std::optional<SendTime>& first_sent = execution.steps[call.step].first_sent;
  if (!first_sent) first_sent = SendTime{sender, true_ms()};
  if (call.step > 0 && call.plan->steps[call.step - 1].is_skipped)
    world_.record_event(Rare::saga_step_skipped);
}

void EffectChecker::check_compensation(Execution& execution, const RestCall& call) {
  observe_abort(execution);
  execution.require(!execution.remaining_effect(call.step + 1), "steps are compensated in reverse order",
                    call.key + " is sent while a later step has its effect");
  if (!call.plan->steps[call.step].repeats) return;
  const std::string value = member_text(member_text(call.body, "output"), "value");
  execution.require(!value.empty(), "a step with in_doubt repeat is compensated only after it has completed",
                    call.body);
  execution.observe_value(call.step, value);
  world_.record_event(Rare::rest_repeated_step_compensated);
}

// The timers before a step start after the preceding call was first sent. The clock of one leader can always measure that
// interval, and true time can if no clock is faulty.
void EffectChecker::check_timers(const Execution& execution, std::size_t step, const RestSender& sender) {
  constexpr std::uint64_t rounding_ms = 5;
  SendTime since{.true_ms = execution.order->created_ms};
  std::uint64_t required_ms = 0;
  for (std::size_t i = 0; i < step; ++i) {
    const PlanStep& earlier = execution.plan().steps[i];
    const StepRecord& record = execution.steps[i];
    if (record.first_sent) {
      since = *record.first_sent;
      required_ms = 0;
    } else if (!earlier.is_skipped &&
               (earlier.kind == PlanStep::Kind::sleep || record.value == timed_out_value)) {
      required_ms += earlier.duration_ms;
    }
  }
  const Options& options = world_.options;
  const bool has_clock_faults = options.has_fault(Chaos::clock_skew) ||
                                options.has_fault(Chaos::clock_jump) || options.has_fault(Chaos::wall_jump) ||
                                options.has_fault(Chaos::leap);
  const bool is_same_leader = since.sender.node == sender.node && since.sender.term == sender.term;
  if (required_ms == 0 || (has_clock_faults && !is_same_leader)) return;
  world_.record_event(Rare::saga_timer_measured);
  const std::uint64_t elapsed_ms =
      is_same_leader ? sender.monotonic_ms - since.sender.monotonic_ms : true_ms() - since.true_ms;
  execution.require(
      elapsed_ms + rounding_ms >= required_ms, "a timer never fires early",
      fmt::format("{} ms of {} have passed before {}", elapsed_ms, required_ms, plan_step_name(step)));
}

void EffectChecker::record_effect(const RestCall& call, const std::string& value) {
  Execution& execution = execution_of(*call.plan, call.saga);
  StepRecord& record = execution.steps[call.step];
  world_.trace.line("{} takes effect", call.key);
  execution.require(record.value.empty(), "a step takes effect at most once", call.key);
  execution.require(execution.outcome.empty(), "no step takes effect after its saga has finished", call.key);
  execution.require(!execution.is_aborted || call.step < call.plan->pivot,
                    "a saga never aborts after its pivot", call.key + " takes effect after the abort");
  record.value = value;
  record.has_effect = true;
}

void EffectChecker::record_rejection(const RestCall& call) {
  Execution& execution = execution_of(*call.plan, call.saga);
  world_.trace.line("{} is rejected", call.key);
  execution.keys[{call.kind, call.step}][call.key] = true;
  if (call.kind == RestCall::Kind::step && call.step <= call.plan->pivot) execution.is_rejected = true;
}

void EffectChecker::record_compensation(const RestCall& call) {
  StepRecord& record = execution_of(*call.plan, call.saga).steps[call.step];
  world_.trace.line("{} takes effect", call.key);
  record.has_effect = false;
  record.is_compensated = true;
}

void EffectChecker::restored(std::set<sagas::SagaId> intact) {
  intact_ = std::move(intact);
  for (Order& order : orders_) order.predates_restore = true;
  for (auto& [id, execution] : executions_) {
    if (!intact_.contains(id)) execution.is_exempt = true;
    if (!execution.is_exempt) world_.record_event(Rare::planned_saga_restored);
  }
}

// No client may have seen the outcome, so the effects must match one of the two.
void EffectChecker::check_end() const {
  for (const auto& [id, execution] : executions_) {
    const bool is_complete =
        execution.outcome != "compensated" && !execution.is_aborted && !execution.missing_effect();
    const bool is_compensated =
        execution.outcome != "completed" && has_abort_cause(execution) && !execution.remaining_effect();
    execution.require(is_complete || is_compensated, "a saga leaves all of its effects or none",
                      fmt::format("its outcome is '{}'", execution.outcome));
    execution.require(execution.is_notified || !execution.plan().has_on_end,
                      "on_end is retried until it succeeds", "the service has accepted no call");
  }
}

}  // namespace vow::sim::coordinator
