// The outputs of steps. A stored output is JSON, empty (null), any other text from an SDK step (a string), or a marker
// that says why the response was unusable.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

inline constexpr std::size_t max_output_bytes = std::size_t{64} * 1024;

// Returns the marker for an output that cannot be used, for a reason such as "the response exceeds 1MiB".
[[nodiscard]] std::string unusable_output(std::string_view reason);
// Returns the reason if `output` is such a marker. A marker is not UTF-8, so it must not be displayed or sent.
[[nodiscard]] std::optional<std::string_view> unusable_reason(std::string_view output);

// Returns the output to store for the body of a successful HTTP response or of a signal: the paths that Step::output
// selects. The output is unusable if the body is, if the body is not JSON, or if the selection exceeds
// `max_output_bytes`. An empty body yields an empty output.
[[nodiscard]] std::string select_output(const Step& step, std::string_view body);

// Evaluates Step::reject_when on the whole body, and returns false if the step has none. Fails if the body is unusable
// or lacks the compared value.
[[nodiscard]] Result<bool, std::string> is_rejected(const Step& step, std::string_view body);

// Formats a condition for display: `$.output.ok equals false`.
[[nodiscard]] std::string to_string(const Condition& condition);

}  // namespace vow::sagas
