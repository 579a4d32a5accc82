/// @file
/// The application/problem+json body (RFC 9457) of a service's error response.
///
/// @verbatim
/// {"status": 409, "title": "Conflict", "detail": "...", "code": "VOW-5012", "remedy": "...",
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
                                                const service::error_response& failure) {
  Poco::JSON::Object problem(Poco::JSON_PRESERVE_KEY_ORDER);
  problem.set("status", static_cast<int>(status));
  problem.set("title", HTTPResponse::getReasonForStatus(status));
  problem.set("detail", failure.message);
  if (!failure.code.empty()) problem.set("code", failure.code);
  if (!failure.remedy.empty()) problem.set("remedy", failure.remedy);
  problem.set("retryable", failure.retryable);

  std::ostringstream text;
  problem.stringify(text);
  return text.str();
}

/// Returns whether the status suggests that a new transaction may succeed. Used if the body does not say.
[[nodiscard]] inline bool is_retryable(HTTPResponse::HTTPStatus status) {
  return status == HTTPResponse::HTTP_TOO_MANY_REQUESTS || status == HTTPResponse::HTTP_BAD_GATEWAY ||
         status == HTTPResponse::HTTP_SERVICE_UNAVAILABLE || status == HTTPResponse::HTTP_GATEWAY_TIMEOUT;
}

/// Returns whether the status is 2xx.
[[nodiscard]] inline bool is_success(HTTPResponse::HTTPStatus status) {
  return status >= 200 && status <= 299;
}

/// Returns whether a request with this method is expected to change something.
[[nodiscard]] inline bool is_write(const std::string& method) {
  return method == "POST" || method == "PUT" || method == "PATCH" || method == "DELETE";
}

/// Extracts the error from a response. Falls back to the HTTP status if the service does not use Vow.
[[nodiscard]] inline service::error_response parse_error_response(const HTTPResponse& head,
                                                                  const std::string& body) {
  service::error_response failure;
  failure.message = std::to_string(static_cast<int>(head.getStatus())) + " " + head.getReason();
  failure.retryable = is_retryable(head.getStatus());
  if (!head.getContentType().starts_with(problem_type)) return failure;

  try {
    const auto problem = Poco::JSON::Parser().parse(body).extract<Poco::JSON::Object::Ptr>();
    const auto detail_text = problem->optValue<std::string>("detail", "");
    if (!detail_text.empty()) failure.message += ", " + detail_text;
    failure.code = problem->optValue<std::string>("code", "");
    failure.remedy = problem->optValue<std::string>("remedy", "");
    failure.retryable = problem->optValue<bool>("retryable", failure.retryable);
  } catch (const Poco::Exception&) {  // Not JSON: use only the status.
  }
  return failure;
}

}  // namespace vow::poco
