#include "coordinator/service/saga/http_response.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/strings.h"
#include "common/json/text.h"
#include "coordinator/state/saga/outputs.h"

namespace vow::services {
namespace {

// Limits the work of interpreting one response, which the loop cannot interrupt.
constexpr std::size_t max_response_scan_bytes = std::size_t{8} << 20;

// Returns the member "reason" if the body is a JSON object with that string, and otherwise the start of the
// body.
std::string reason_in_body(const std::string& body) {
  const auto parsed = json::Text::parse(body);
  const std::optional<json::Text> reason = parsed ? parsed->find("reason") : std::nullopt;
  const std::string text = reason && reason->type() == json::Text::Type::string ? reason->to_string() : body;
  return sanitize_utf8(std::string_view(text).substr(0, sagas::StepScheduler::max_message_bytes));
}

sagas::AttemptResult completed_with(sagas::StepOutput output) {
  return {.text = std::move(output.text), .is_unusable = output.is_unusable};
}

// Returns the reason why the response is too large to interpret, or an empty string.
std::string response_size_error(const sagas::Step& step, const StepResponse& response) {
  if (response.is_too_long) return "the response exceeds 1MiB";

  const std::size_t max_bytes = max_response_scan_bytes / sagas::body_scans(step);
  if (response.body.size() <= max_bytes) return {};
  return fmt::format("the response exceeds {} bytes, the limit for paths of this depth; use shorter paths",
                     max_bytes);
}

sagas::AttemptResult classify_success(const sagas::Step& step, const StepResponse& response) {
  using enum sagas::AttemptResult::Kind;
  const std::string reason = response_size_error(step, response);
  if (!reason.empty()) {
    if (step.reject_when) return {error, "cannot evaluate reject_when: " + reason};
    return completed_with(sagas::unusable_output(reason));
  }

  const auto is_rejection = sagas::is_rejected(step, response.body);
  if (!is_rejection) return {error, "cannot evaluate reject_when: " + is_rejection.error()};
  if (*is_rejection && !VOW_INJECTED_BUG(http_reject_when_ignored))
    return {refused, sagas::to_string(*step.reject_when)};
  return completed_with(sagas::select_output(step, response.body));
}

}  // namespace

sagas::AttemptResult classify_response(const sagas::Step& step, bool is_compensation,
                                       const StepResponse& response) {
  using enum sagas::AttemptResult::Kind;
  const int status = response.status;
  if (status == 0) return {error, response.body};

  const sagas::HttpOptions& options = step.http_options(is_compensation);
  const bool is_accepted = std::ranges::count(options.accept_on, status) > 0;
  if (!is_accepted && (status == 202 || status == 425)) return {pending, {}, response.retry_after_ms};
  if (is_accepted || (status >= 200 && status < 300)) {
    if (is_compensation) return {completed, {}};
    sagas::AttemptResult result = classify_success(step, response);
    result.scanned_bytes = sagas::body_scans(step) * response.body.size();
    return result;
  }

  const std::string reason = reason_in_body(response.body);
  // By default 409 is an error: the service may still be executing an earlier request with this key.
  const bool is_rejection =
      !is_compensation && (std::ranges::count(options.reject_on, status) > 0 ||
                           (VOW_INJECTED_BUG(http_conflict_is_rejection) && status == 409));
  if (is_rejection && !reason.empty()) return {refused, reason, response.retry_after_ms};
  return {is_rejection ? refused : error,
          fmt::format("HTTP status {}{}{}", status, reason.empty() ? "" : ": ", reason),
          response.retry_after_ms};
}

}  // namespace vow::services
