// The syntax of HTTP calls, and the expansion of their placeholders.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "coordinator/state/saga/definition.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {

// Limits a URL, and each header value, before and after the expansion.
inline constexpr std::size_t max_url_bytes = 8'192;
inline constexpr std::size_t max_headers = 32;
inline constexpr std::uint64_t max_http_timeout_ms = 600'000;

// Returns whether the call has a supported method, and a URL with a supported scheme and a literal host.
[[nodiscard]] bool is_valid_http_call(std::string_view call);
// Returns the error in the path or the query of such a call, or in its options, or an empty string. The error
// does not quote the URL or a header value, which may contain secrets.
[[nodiscard]] std::string http_call_error(std::string_view call, const HttpOptions& options);

// Returns whether a value of the query or the headers has no placeholders, whatever it contains. A function
// builds such values from untrusted text.
[[nodiscard]] inline bool is_literal_parameter(std::string_view value, bool is_code) {
  return is_code && value != "{$.step.key}";
}
// Replaces the placeholders in a call with percent-encoded values, which must be non-empty scalars that do
// not climb.
[[nodiscard]] Result<std::string, std::string> expand_url(std::string_view call, const Lookup& lookup);
// Replaces the placeholders in a header value with scalars, which must not contain control characters.
[[nodiscard]] Result<std::string, std::string> expand_header(std::string_view value, const Lookup& lookup);

}  // namespace vow::sagas
