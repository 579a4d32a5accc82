// The outputs of steps, and the results of sagas.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/result.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

inline constexpr std::size_t max_output_bytes = std::size_t{64} * 1024;
// One error can be copied into every step of a saga. No quota can reject the copies, so they are reserved.
inline constexpr std::size_t max_output_error_bytes = 500;

// A stored output, or the reason why there is none. A client's data converts only to a usable output.
struct StepOutput {
  StepOutput(std::string data = {}) : text(std::move(data)) {}
  StepOutput(const char* data) : text(data) {}

  // JSON, empty (null), or any other text from an SDK step (a string). If the output is unusable: the reason.
  std::string text;
  bool is_unusable = false;

  bool operator==(const StepOutput&) const = default;
};

// Returns an output that cannot be used, for a reason such as "the response exceeds 1MiB". Truncates a long
// reason.
[[nodiscard]] StepOutput unusable_output(std::string_view reason);

// Returns the output to store for the body of a successful HTTP response or of a signal: the paths that
// Step::output selects. The output is unusable if the body is not JSON, or if the selection exceeds
// `max_output_bytes`. An empty body yields an empty output.
[[nodiscard]] StepOutput select_output(const Step& step, std::string_view body);

// Evaluates Step::reject_when on the whole body, and returns false if the step has none. Fails if the body is
// not JSON or lacks the compared value.
[[nodiscard]] Result<bool, std::string> is_rejected(const Step& step, std::string_view body);

// Returns an upper bound on the number of times that is_rejected() and select_output() together scan a body.
[[nodiscard]] std::size_t body_scans(const Step& step);

// Formats a condition for display: `$.output.ok equals false`.
[[nodiscard]] std::string to_string(const Condition& condition);

}  // namespace vow::sagas
