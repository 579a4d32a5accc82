#include "coordinator/api/http/message.h"

#include <algorithm>
#include <sstream>

#include <Poco/Ascii.h>
#include <Poco/Exception.h>
#include <Poco/Net/HTTPResponse.h>
#include <Poco/Timestamp.h>
#include <Poco/URI.h>
#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/types/traceparent.h"
#include "coordinator/api/calls/json.h"

namespace vow::http {
namespace {

// Throws Poco::Exception on invalid percent-encoding.
std::string decoded(std::string_view text, bool plus_is_space) {
  std::string out;
  Poco::URI::decode(std::string(text), out, plus_is_space);
  return out;
}

// Returns the name and the value, which is empty if the parameter has no '='. Throws like decoded().
std::pair<std::string, std::string> parse_query_parameter(std::string_view parameter) {
  const auto equals = parameter.find('=');
  const std::string_view name = parameter.substr(0, equals);
  const std::string_view value = equals == std::string_view::npos ? "" : parameter.substr(equals + 1);
  return {decoded(name, /*plus_is_space=*/true), decoded(value, /*plus_is_space=*/true)};
}

int http_status(wire::ErrorCode::type code) {
  switch (code) {
    case wire::ErrorCode::not_leader:
      return 421;
    case wire::ErrorCode::not_ready:
    case wire::ErrorCode::overloaded:
      return 503;
    case wire::ErrorCode::invalid:
      return 400;
    case wire::ErrorCode::unauthenticated:
      return 401;
    case wire::ErrorCode::forbidden:
      return 403;
    case wire::ErrorCode::conflict:
    case wire::ErrorCode::wrong_cluster:
      return 409;
    case wire::ErrorCode::no_session:
      return 410;
    case wire::ErrorCode::not_found:
      return 404;
    case wire::ErrorCode::unknown:
      return 500;
  }
  return 500;
}

}  // namespace

std::string_view Request::header(std::string_view name) const {
  const auto found = std::ranges::find(headers, name, &Headers::value_type::first);
  return found == headers.end() ? std::string_view() : found->second;
}

Response plain(int status, std::string text) {
  Response response;
  response.status = status;
  response.type = "text/plain; charset=utf-8";
  response.body = std::move(text);
  return response;
}

std::string serialize(const Response& response, const std::string& version, bool keep_alive, bool head_only) {
  Poco::Net::HTTPResponse head(version, static_cast<Poco::Net::HTTPResponse::HTTPStatus>(response.status));
  head.setDate(Poco::Timestamp());
  head.setContentType(response.type);
  head.setContentLength64(static_cast<Poco::Int64>(response.body.size()));
  head.setKeepAlive(keep_alive);
  head.set("Cache-Control", "no-store");
  head.set("X-Content-Type-Options", "nosniff");
  for (const auto& [name, value] : response.headers) head.add(name, value);

  std::ostringstream out;
  head.write(out);
  if (!head_only) out << response.body;
  return out.str();
}

Response error_response(const wire::Error& error, int status) {
  Response response;
  response.status = status != 0 ? status : http_status(error.code);
  if (response.status == 401) response.headers.emplace_back("WWW-Authenticate", "Bearer");
  if (response.status == 503) response.headers.emplace_back("Retry-After", "1");
  response.body = api::to_json(error) + "\n";
  return response;
}

Response error_response(services::Error::Code code, std::string message, int status) {
  wire::Error error;
  error.code = static_cast<wire::ErrorCode::type>(code);
  error.message = std::move(message);
  return error_response(error, status);
}

bool is_plain_address(std::string_view address) {
  return !address.empty() && std::all_of(address.begin(), address.end(), [](char c) {
    return Poco::Ascii::isAlphaNumeric(c) || std::string_view(".-_:[]").find(c) != std::string_view::npos;
  });
}

services::TraceContext trace_context(const Request& request) {
  constexpr std::size_t max_state_bytes = 512;
  const std::string parent = normalize_traceparent(request.header("traceparent"));
  if (parent.empty()) return {};

  const std::string state(request.header("tracestate"));
  const bool keeps_state = state.size() <= max_state_bytes && is_printable(state);
  return {parent, keeps_state ? state : ""};
}

Result<Target, std::string> parse_target(std::string_view target) {
  if (target.empty() || target.front() != '/') {
    return Failure{fmt::format("request target {} must start with /", quoted(target))};
  }

  Target parsed;
  const auto question = target.find('?');
  try {
    for (const std::string_view segment : split_at(target.substr(1, question - 1), '/'))
      parsed.segments.push_back(decoded(segment, /*plus_is_space=*/false));
    if (question == std::string_view::npos) return parsed;

    for (const std::string_view parameter : split_at(target.substr(question + 1), '&')) {
      if (!parameter.empty()) parsed.query.push_back(parse_query_parameter(parameter));
    }
  } catch (const Poco::Exception&) {
    return Failure{fmt::format("request target {} has invalid percent-encoding", quoted(target))};
  }
  return parsed;
}

}  // namespace vow::http
