#include "coordinator/service/saga/http_step_client.h"

#include <fmt/format.h>

#include "coordinator/common/json/json.h"

namespace vow::services {

sagas::AttemptResult to_attempt_result(int status, std::string body) {
  using Kind = sagas::AttemptResult::Kind;
  if (status == 202 || status == 425) return {Kind::pending, {}};
  if (status >= 200 && status < 300) return {Kind::completed, std::move(body)};
  // The body is a JSON object with the reason, or plain text.
  const auto json = json::parse_value(body);
  if (json && json->type() == typeid(json::Object)) {
    const auto reason = json->extract<json::Object>()->get("reason");
    if (reason.isString()) body = reason.extract<std::string>();
  }
  if (status == 409) return {Kind::refused, std::move(body)};
  return {Kind::error, fmt::format("HTTP status {}{}{}", status, body.empty() ? "" : ": ", body)};
}

}  // namespace vow::services
