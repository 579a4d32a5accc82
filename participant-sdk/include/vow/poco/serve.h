/// @file
/// The server side of an HTTP call within a transaction.
#pragma once

#include <istream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>

#include "vow/call.h"
#include "vow/client.h"
#include "vow/error.h"
#include "vow/poco/problem.h"
#include "vow/service.h"

namespace vow::poco {

/// The exception that a handler throws to roll back its work and respond with a given status.
class refusal : public std::runtime_error {
 public:
  /// Constructs the exception with the HTTP status and the message of the response.
  refusal(HTTPResponse::HTTPStatus status, const std::string& why)
      : std::runtime_error(why), status_(status) {}
  /// Returns the HTTP status of the response.
  [[nodiscard]] HTTPResponse::HTTPStatus status() const { return status_; }

 private:
  HTTPResponse::HTTPStatus status_;
};

/// Returns the HTTP status for an error.
///
/// @verbatim
/// 400  the vow-context header is missing or malformed
/// 409  the transaction is rolled back or finished; "retryable" says whether to retry in a new one
/// 500  a bug or misconfiguration in the service
/// 503  no coordinator is reachable, or the result of the vote is unknown
/// @endverbatim
[[nodiscard]] inline HTTPResponse::HTTPStatus status_of(const error& why) {
  if (why.code() == "VOW-5008") return HTTPResponse::HTTP_BAD_REQUEST;
  const bool is_unavailable = dynamic_cast<const unavailable*>(&why) != nullptr;
  if (is_unavailable || why.outcome() == outcome::unknown) return HTTPResponse::HTTP_SERVICE_UNAVAILABLE;
  const bool is_over =
      why.outcome() == outcome::committed || dynamic_cast<const rolled_back*>(&why) != nullptr;
  return why.retryable() || is_over ? HTTPResponse::HTTP_CONFLICT : HTTPResponse::HTTP_INTERNAL_SERVER_ERROR;
}

namespace detail {

// Discards the unread request body, which would otherwise be parsed as the connection's next request.
inline void skip_body(Poco::Net::HTTPServerRequest& request, Poco::Net::HTTPServerResponse& response) {
  constexpr std::streamsize skipped_max = 1 << 20;
  std::istream& rest = request.stream();
  if (rest.good()) rest.ignore(skipped_max);
  if (rest.good()) response.setKeepAlive(false);
}

inline void send_problem(Poco::Net::HTTPServerResponse& response, HTTPResponse::HTTPStatus status,
                         const service::statement& said) {
  response.setStatusAndReason(status);
  response.setContentType(problem_type);
  if (status == HTTPResponse::HTTP_SERVICE_UNAVAILABLE) response.set("Retry-After", "1");
  const std::string body = encode_problem(status, said);
  response.sendBuffer(body.data(), body.size());
}

}  // namespace detail

/// Runs `handler` as part of the caller's transaction (see client::serve()) and responds with the string that
/// it returns, if any. Set the status and headers of `response` before this call, because a duplicate request
/// gets the same response without running `handler`.
///
/// If `handler` throws a vow::error or an http_error, responds with an application/problem+json body. For any
/// other exception, responds with 500 without revealing the message and rethrows to POCO's ErrorHandler.
template <class Work>
void serve(client& by, std::string_view name, Poco::Net::HTTPServerRequest& request,
           Poco::Net::HTTPServerResponse& response, Work&& work, const run_options& options = run_options{}) {
  const std::string context(context_header);
  reply done;
  try {
    done = by.serve(name, {{context, request.get(context, "")}}, work, options);
  } catch (const refusal& why) {
    detail::skip_body(request, response);
    return detail::send_problem(response, why.status(),
                                {.code = {}, .why = why.what(), .hint = {}, .retryable = false});
  } catch (const error& why) {
    detail::skip_body(request, response);
    return detail::send_problem(response, status_of(why), service::statement_of(why));
  } catch (...) {
    // Without a response, POCO would close the connection and the caller would retry.
    response.setKeepAlive(false);
    detail::send_problem(response, HTTPResponse::HTTP_INTERNAL_SERVER_ERROR,
                         {.code = {}, .why = "the request handler failed", .hint = {}, .retryable = false});
    throw;
  }
  detail::skip_body(request, response);
  for (const auto& [header, value] : done.headers) response.set(header, value);
  response.sendBuffer(done.body.data(), done.body.size());
}

}  // namespace vow::poco
