#include "coordinator/service/saga/http_step_client.h"

#include <fmt/format.h>

#include "coordinator/common/json/json.h"

namespace vow::services {

sagas::Answer answer_of(int status, std::string body) {
  using Kind = sagas::Answer::Kind;
  if (status == 202 || status == 425) return {Kind::not_yet, {}};
  if (status >= 200 && status < 300) return {Kind::done, std::move(body)};
  // The body is a JSON object with the reason, or plain text.
  const auto json = json::parse_value(body);
  if (json && json->type() == typeid(json::Object)) {
    const auto why = json->extract<json::Object>()->get("reason");
    if (why.isString()) body = why.extract<std::string>();
  }
  if (status == 409) return {Kind::refused, std::move(body)};
  return {Kind::error, fmt::format("HTTP status {}{}{}", status, body.empty() ? "" : ": ", body)};
}

}  // namespace vow::services
