// Evaluates the references of a saga. All functions are deterministic, so records may call them while being
// applied.
//
// A string that starts with "$." in an input, a body or a result is a reference, and "$$.99" is the string
// "$.99". In a URL or a header, a reference in braces is a placeholder. A saga as code has placeholders, but
// its values are literal.
//
//   $.input.city           a member of the saga's input
//   $.steps.hotel.price    a member of an earlier step's output; "$.steps.hotel" is the whole output
//   $.output.id            a member of the step's own output, in "reject_when" and in its compensation
//   $.step.key, $.saga.id  in calls: the step's idempotency key (not its compensation's), and the saga's id
//   $.saga.reason          in compensations: the reason for the abort
//
// Each error names the reference and the cause, but not the step that contains the reference.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "coordinator/state/saga/saga.h"

namespace vow::sagas {

// The values of $.saga.id and $.step.key.
struct CallIds {
  std::string_view saga{};
  std::string_view step_key{};
};

// Returns Step::input as JSON with its references replaced, or null if it is empty. This is the input of an
// SDK step.
[[nodiscard]] Result<std::string, std::string> resolve_input(const Saga& saga, std::size_t step,
                                                             const CallIds& ids = {});
// The same for a value, or the default of a wait_for. The steps that one record evaluates share `values`.
[[nodiscard]] Result<std::string, std::string> resolve_value(const Saga& saga, std::size_t step,
                                                             ValueIndex& values);

struct ResolvedRequest {
  std::string call;  // the method and the URL, with percent-encoded values
  std::vector<Header> headers;
  std::string body;  // JSON; empty if the request has no body
};
// Returns the HTTP request for the task. The default body of a compensation is {"input", "output", "reason"},
// except for GET and DELETE, which have none.
[[nodiscard]] Result<ResolvedRequest, std::string> resolve_request(const Saga& saga, const Task& task,
                                                                   const CallIds& ids);

struct RequestCheck {
  std::size_t scanned_bytes = 0;
  std::optional<std::string> error{};
};
// Resolves the task's HTTP request or input, and returns only the cost and the error. The limit on the scans
// of a request does not depend on the saga's size, so every leader reaches the same result at any time.
[[nodiscard]] RequestCheck check_request(const Saga& saga, const Task& task, const CallIds& ids);

// Evaluates Step::when, and returns true if the step has none. A comparison with the output of a skipped step
// is false.
[[nodiscard]] Result<bool, std::string> should_run(const Saga& saga, std::size_t step, ValueIndex& values);

// Returns the duration of a sleep, or its end in milliseconds since 1970 if Step::is_until.
[[nodiscard]] Result<std::uint64_t, std::string> resolve_sleep_ms(const Saga& saga, std::size_t step,
                                                                  ValueIndex& values);

// Returns the Definition::result of a saga that is about to complete, with its references replaced. A
// reference to a skipped step yields null. If a reference fails, the result is an unusable output
// (outputs.h).
[[nodiscard]] StepOutput resolve_result(const Saga& saga, ValueIndex& values);

// Returns a saga whose only step is the Definition::on_end of a finished saga. The step's input is
// {"saga", "name", "outcome", "result", "reason"}.
[[nodiscard]] Definition end_notification(const Saga& saga, std::string_view saga_id,
                                          const StepOutput& result);

}  // namespace vow::sagas
