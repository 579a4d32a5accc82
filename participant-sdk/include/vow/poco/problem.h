/// @file
/// The application/problem+json body (RFC 9457) of a service's error response.
///
/// @verbatim
/// {"status": 409, "title": "Conflict", "detail": "...", "code": "VOW-5213", "remedy": "...",
///  "retryable": true}
/// @endverbatim
#pragma once

#include <sstream>
#include <string>

#include <Poco/Exception.h>
#include <Poco/JSON/Object.h>
#include <Poco/JSON/Parser.h>
#include <Poco/Net/HTTPResponse.h>

#include "vow/service.h"

namespace vow::poco {

using Poco::Net::HTTPResponse;

inline constexpr const char* problem_type = "application/problem+json";

/// Encodes an error as an `application/problem+json` body.
[[nodiscard]] inline std::string encode_problem(HTTPResponse::HTTPStatus status,
                                                const service::statement& said) {
  Poco::JSON::Object problem(Poco::JSON_PRESERVE_KEY_ORDER);
  problem.set("status", static_cast<int>(status));
  problem.set("title", HTTPResponse::getReasonForStatus(status));
  problem.set("detail", said.why);
  if (!said.code.empty()) problem.set("code", said.code);
  if (!said.hint.empty()) problem.set("remedy", said.hint);
  problem.set("retryable", said.retryable);
  std::ostringstream text;
  problem.stringify(text);
  return text.str();
}

/// Returns whether the status suggests that a new transaction may succeed. Used if the body does not say.
[[nodiscard]] inline bool is_retryable(HTTPResponse::HTTPStatus status) {
  return status == HTTPResponse::HTTP_CONFLICT || status == HTTPResponse::HTTP_TOO_MANY_REQUESTS ||
         status == HTTPResponse::HTTP_BAD_GATEWAY || status == HTTPResponse::HTTP_SERVICE_UNAVAILABLE ||
         status == HTTPResponse::HTTP_GATEWAY_TIMEOUT;
}

/// Extracts the error from a response. Falls back to the HTTP status if the service does not use Vow.
[[nodiscard]] inline service::statement statement_in(const HTTPResponse& head, const std::string& body) {
  service::statement said;
  said.why = std::to_string(static_cast<int>(head.getStatus())) + " " + head.getReason();
  said.retryable = is_retryable(head.getStatus());
  if (!head.getContentType().starts_with(problem_type)) return said;
  try {
    const auto problem = Poco::JSON::Parser().parse(body).extract<Poco::JSON::Object::Ptr>();
    const auto why = problem->optValue<std::string>("detail", "");
    if (!why.empty()) said.why += ", " + why;
    said.code = problem->optValue<std::string>("code", "");
    said.hint = problem->optValue<std::string>("remedy", "");
    said.retryable = problem->optValue<bool>("retryable", said.retryable);
  } catch (const Poco::Exception&) {  // Not JSON: use only the status.
  }
  return said;
}

}  // namespace vow::poco
