// The requests of a saga's function: its steps, which are appended or compared with the record, and its end.
#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/bug_injection.h"
#include "common/base/strings.h"
#include "common/json/text.h"
#include "coordinator/service/saga/saga_runs.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/parser/definition_parser.h"

namespace vow::services {
namespace {

// Each waiting call receives its own copy of the output. A saga has several only while its runs overlap.
constexpr std::size_t max_waiting_step_calls = 4;

wire::AddStepResponse step_response(wire::StepOutcome::type outcome) {
  wire::AddStepResponse response;
  response.outcome = outcome;
  return response;
}

wire::AddStepResponse output_response(const sagas::Saga& saga, std::size_t position) {
  wire::AddStepResponse response = step_response(wire::StepOutcome::completed);
  const sagas::StepOutput& output = saga.step_output(position);
  if (output.is_unusable) {
    response.__set_message(fmt::format("the output of step {} is unusable: {}",
                                       vow::quoted(saga.definition().steps[position].name), output.text));
  } else {
    response.__set_output(json::value_or_string(output.text));
  }
  return response;
}

// Names the first property, other than the name, in which two unequal steps differ.
std::string_view differing_step_property(const sagas::Step& recorded, const sagas::Step& requested) {
  if (requested.kind != recorded.kind) return "another kind";
  if (requested.call != recorded.call) return "another call";
  if (requested.input != recorded.input) return "another input";
  if (requested.compensation != recorded.compensation) return "another compensation";
  if (requested.duration_ms != recorded.duration_ms) return "another duration";
  return "other options";
}

// Describes the difference without values, which may be confidential. Returns nullopt if the steps are equal.
// The value of a `value` step is expected to differ between runs, and the recorded one counts.
std::optional<std::string> describe_difference(const sagas::Step& recorded, sagas::Step& requested,
                                               std::size_t position) {
  if (requested.kind == sagas::StepKind::value) requested.input = recorded.input;
  if (requested == recorded) return std::nullopt;

  const std::string prefix = fmt::format("step {} is recorded as {}, but the function requested",
                                         position + 1, vow::quoted(recorded.name));
  if (requested.name != recorded.name) return fmt::format("{} {}", prefix, vow::quoted(requested.name));
  return fmt::format("{} it with {}", prefix, differing_step_property(recorded, requested));
}

// Returns an error unless a function can have received this many outputs.
std::optional<Error> check_position(const sagas::SagaId& id, const sagas::Saga& saga, std::size_t outputs) {
  if (!saga.definition().is_code)
    return Error{Code::invalid, fmt::format("saga {} has a fixed list of steps", to_string(id)), {}};
  if (outputs < saga.steps().size() || saga.has_seen_all(outputs) || !saga.is_open()) return std::nullopt;
  return Error{Code::invalid, fmt::format("saga {} has not completed {} steps", to_string(id), outputs), {}};
}

// Describes a function that ended although more steps are recorded. `next` is the first one that it omitted.
std::string describe_early_end(const wire::EndSagaRequest& request, const sagas::Step& next) {
  if (!request.__isset.error)
    return fmt::format("the function returned before the recorded step {}", vow::quoted(next.name));
  return fmt::format("the function failed before the recorded step {}: {}", vow::quoted(next.name),
                     request.error);
}

}  // namespace

void SagaRuns::add_step(const sagas::SagaId& id, const wire::AddStepRequest& request,
                        Callback<wire::AddStepResponse> done) {
  const auto position = static_cast<std::size_t>(request.index);
  if (auto error = check_position(id, *leader_.machine.sagas().find(id), position))
    return done(Failure{*std::move(error)});
  const sagas::Saga* const saga = find_runnable(id);
  if (saga == nullptr) return done(step_response(wire::StepOutcome::stopped));

  auto step = sagas::parse_step(request.step, saga->definition(), position);
  if (!step) return done(reject(Code::invalid, fmt::format("{}", fmt::join(step.error(), "; "))));

  // A step after the recorded ones is new. Any other step is replayed.
  if (position == saga->steps().size()) {
    if (auto error = check_new_step(id, *step)) return done(Failure{*std::move(error)});
    propose_(id, sagas::AddStep{id, position, *step});
  }

  StepCall call{.position = position,
                .step = *std::move(step),
                .deadline_ms = leader_.monotonic_ms() + static_cast<std::uint64_t>(request.wait_ms),
                .done = std::move(done)};
  if (position == saga->steps().size() && VOW_INJECTED_BUG(replay_step_not_compared)) call.step.reset();

  if (auto response = resolve(id, call, /*was_added=*/false)) {
    call.done(*std::move(response));
    return;
  }

  std::vector<StepCall>& waiting = calls_[id];
  waiting.push_back(std::move(call));
  if (waiting.size() <= max_waiting_step_calls) return;

  // The oldest call ends as if it had timed out, or with `stopped` if its step is not applied yet.
  StepCall oldest = std::move(waiting.front());
  waiting.erase(waiting.begin());
  oldest.deadline_ms = 0;
  oldest.done(resolve(id, oldest, /*was_added=*/true).value());
}

std::optional<Error> SagaRuns::check_new_step(const sagas::SagaId& id, const sagas::Step& step) {
  if (auto error = check_destinations(leader_.http_steps, step))
    return Error{Code::invalid, *std::move(error), {}};

  // A value is stored twice: in the step and as its output.
  constexpr std::size_t step_overhead_bytes = 1'024;
  const std::size_t copies = step.kind == sagas::StepKind::value ? 2 : 1;
  return charge(id, step_overhead_bytes + step.bytes() * copies);
}

std::optional<Error> SagaRuns::charge(const sagas::SagaId& id, std::size_t bytes) {
  std::optional<Error> error = leader_.ledger.admit_output(id, bytes);
  if (error) fail(id, Problem::Kind::no_memory, error->message);
  return error;
}

std::optional<wire::AddStepResponse> SagaRuns::resolve(const sagas::SagaId& id, StepCall& call,
                                                       bool was_added) {
  const sagas::Saga* const saga = find_runnable(id);
  if (saga == nullptr) return step_response(wire::StepOutcome::stopped);

  // Keep waiting for a step that is not added yet, even past the call's deadline. The response `suspended`
  // promises another run after the step, which needs the step to exist.
  if (call.position >= saga->steps().size()) {
    if (!was_added && !call.done.is_cancelled()) return std::nullopt;
    return step_response(wire::StepOutcome::stopped);
  }

  // Compare the requested step with the recorded one, even for the call that proposed it, because another run
  // may have won this position.
  const sagas::Step& recorded = saga->definition().steps[call.position];
  if (call.step) {
    if (const auto difference = describe_difference(recorded, *call.step, call.position)) {
      fail(id, Problem::Kind::code_changed, *difference);
      wire::AddStepResponse response = step_response(wire::StepOutcome::mismatch);
      response.__set_message(*difference);
      return response;
    }
    call.step.reset();
  }

  if (saga->step_state(call.position) == sagas::StepState::completed)
    return output_response(*saga, call.position);

  // The function waits for a call, or for a sleep that ends before the deadline. Otherwise a later run
  // continues. The timer is on the term clock, and the deadline is monotonic.
  const std::uint64_t now_ms = leader_.monotonic_ms();
  const auto timer_ms = saga->timer_ms(call.position);
  const bool is_short_sleep = recorded.kind == sagas::StepKind::sleep && timer_ms &&
                              *timer_ms + now_ms < leader_.clock_ms() + call.deadline_ms;
  const bool ends_soon = recorded.kind == sagas::StepKind::call || is_short_sleep;
  if (ends_soon && !call.is_over(now_ms)) return std::nullopt;
  return step_response(wire::StepOutcome::suspended);
}

SagaRuns::Responses SagaRuns::take_responses(const sagas::SagaId& id, bool was_added) {
  Responses responses;
  const auto it = calls_.find(id);
  if (it == calls_.end()) return responses;

  std::vector<StepCall> waiting;
  for (StepCall& call : it->second) {
    if (auto response = resolve(id, call, was_added)) {
      responses.emplace_back(std::move(call.done), *std::move(response));
    } else {
      waiting.push_back(std::move(call));
    }
  }

  it->second = std::move(waiting);
  if (it->second.empty()) calls_.erase(it);
  return responses;
}

Result<void, Error> SagaRuns::end_saga(const sagas::SagaId& id, const wire::EndSagaRequest& request) {
  const auto outputs = static_cast<std::size_t>(request.steps);
  if (auto error = check_position(id, *leader_.machine.sagas().find(id), outputs))
    return Failure{*std::move(error)};
  const sagas::Saga* const saga = find_runnable(id);
  if (saga == nullptr) return {};

  // Report changed code if the function has ended before a step that an earlier run recorded. A transient
  // error may end it at any point.
  const bool has_failed = request.__isset.error;
  const bool is_transient = has_failed && request.retryable;
  if (outputs < saga->steps().size() && !is_transient) {
    fail(id, Problem::Kind::code_changed, describe_early_end(request, saga->definition().steps[outputs]));
    return {};
  }

  // An error aborts the saga if that is still possible. Otherwise the function runs again.
  if (has_failed) {
    if (is_transient || !saga->can_abort()) {
      fail(id, Problem::Kind::function_failed, request.error);
    } else {
      propose_(id,
               sagas::AbortSaga{id, {.refused_step = {}, .message = request.error}, leader_.term, outputs});
    }
    return {};
  }

  const auto result = json::Text::parse(request.__isset.result ? std::string_view(request.result) : "null");
  if (!result) return reject(Code::invalid, "the result is not valid JSON: " + result.error());

  // Charge only the part of the result that exceeds the memory that the saga's end frees. Only the key table
  // and an `on_end` call keep the result.
  const bool keeps_result = saga->definition().key || saga->definition().on_end;
  const std::size_t kept = keeps_result ? request.result.size() : 0;
  const std::size_t growth = kept - std::min(kept, saga->memory_bytes());
  if (auto error = charge(id, growth)) return Failure{*std::move(error)};

  propose_(id, sagas::CloseSaga{id, outputs, request.__isset.result ? result->compact() : std::string()});
  return {};
}

}  // namespace vow::services
