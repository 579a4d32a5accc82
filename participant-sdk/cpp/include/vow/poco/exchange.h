/// @file
/// The handling of HTTP messages that the other headers of poco.h share.
#pragma once

#include <istream>
#include <string>
#include <string_view>

#include <Poco/Net/HTTPRequest.h>
#include <Poco/Net/HTTPResponse.h>
#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>
#include <Poco/String.h>

#include "vow/call.h"
#include "vow/poco/problem.h"
#include "vow/service.h"

namespace vow::poco::detail {

// Joins the values of a repeated header of Vow, so that the client can reject them.
inline headers propagated_headers(const Poco::Net::MessageHeader& message) {
  headers propagated;
  for (const auto& [name, value] : message) {
    const std::string lower = Poco::toLower(name);
    if (lower == traceparent_header) propagated.emplace(lower, value);
    if (!lower.starts_with("vow-") && lower != seata_header && lower != seata_header_alias) continue;

    const auto [entry, is_new] = propagated.emplace(lower, value);
    if (!is_new && entry->second != value) entry->second += ',' + value;
  }
  return propagated;
}

inline bool has_no_body(const Poco::Net::HTTPRequest& request, const HTTPResponse& response) {
  return request.getMethod() == Poco::Net::HTTPRequest::HTTP_HEAD ||
         response.getStatus() == HTTPResponse::HTTP_NO_CONTENT ||
         response.getStatus() == HTTPResponse::HTTP_NOT_MODIFIED;
}

// Detects a truncated body, because POCO treats a closed connection as the end of the body.
inline bool has_declared_length(const Poco::Net::HTTPMessage& head, const std::string& body) {
  return !head.hasContentLength() || head.getContentLength64() == static_cast<Poco::Int64>(body.size());
}

// Discards the unread request body, which would otherwise be parsed as the connection's next request.
inline void skip_body(Poco::Net::HTTPServerRequest& request, Poco::Net::HTTPServerResponse& response) {
  constexpr std::streamsize max_skipped_bytes = 1 << 20;
  std::istream& rest = request.stream();
  if (rest.good()) rest.ignore(max_skipped_bytes);
  if (rest.good()) response.setKeepAlive(false);
}

// Sends the response. Its only headers of Vow are those of `added`, because a failure must not complete the call.
inline void respond(Poco::Net::HTTPServerRequest& request, Poco::Net::HTTPServerResponse& response,
                    const headers& added, const std::string& body) {
  skip_body(request, response);
  for (const std::string_view name : {branches_header, resources_header, failed_header})
    response.erase(std::string(name));

  response.erase("Cache-Control");
  response.set("Cache-Control", "no-store");
  for (const auto& [name, value] : added) response.set(name, value);

  // A client that follows a redirect would take the next response for the success of this request.
  if (response.getStatus() / 100 == 3) response.erase("Location");
  response.sendBuffer(body.data(), body.size());
}

// Sets the status and the headers of an error response, and returns its body.
inline std::string set_problem(HTTPResponse& response, int code, const service::error_response& failure) {
  const auto status = static_cast<HTTPResponse::HTTPStatus>(code);
  response.setStatusAndReason(status);
  response.setContentType(problem_type);
  if (status == HTTPResponse::HTTP_SERVICE_UNAVAILABLE) response.set("Retry-After", "1");
  return encode_problem(status, failure);
}

inline std::string set_problem(HTTPResponse& response, const error& failure) {
  return set_problem(response, service::http_status(failure), service::to_error_response(failure));
}

}  // namespace vow::poco::detail
