/// @file
/// The server side of an HTTP call within a transaction.
#pragma once

#include <istream>
#include <stdexcept>
#include <string>
#include <string_view>

#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>

#include "vow/call.h"
#include "vow/client.h"
#include "vow/error.h"
#include "vow/poco/problem.h"
#include "vow/service.h"

namespace vow::poco {

/// The exception that a handler throws to roll back its work and respond with a given status.
class http_error : public std::runtime_error {
 public:
  /// Constructs the exception with the HTTP status and the message of the response.
  http_error(HTTPResponse::HTTPStatus status, const std::string& message)
      : std::runtime_error(message), status_(status) {}
  /// Returns the HTTP status of the response.
  [[nodiscard]] HTTPResponse::HTTPStatus status() const { return status_; }

 private:
  HTTPResponse::HTTPStatus status_;
};

/// Returns the HTTP status for an error.
///
/// @verbatim
/// 400  the request has no valid vow-context or TX_XID header
/// 409  the transaction is rolled back or finished; "retryable" says whether to retry in a new one
/// 500  a bug or misconfiguration in the service
/// 503  no coordinator is reachable, or the result of the vote is unknown
/// @endverbatim
[[nodiscard]] inline HTTPResponse::HTTPStatus http_status(const error& failure) {
  if (failure.code() == "VOW-5008") return HTTPResponse::HTTP_BAD_REQUEST;
  const bool is_unavailable = dynamic_cast<const unavailable*>(&failure) != nullptr;
  if (is_unavailable || failure.outcome() == outcome::unknown) return HTTPResponse::HTTP_SERVICE_UNAVAILABLE;
  const bool is_finished =
      failure.outcome() == outcome::committed || dynamic_cast<const rolled_back*>(&failure) != nullptr;
  return failure.retryable() || is_finished ? HTTPResponse::HTTP_CONFLICT
                                            : HTTPResponse::HTTP_INTERNAL_SERVER_ERROR;
}

namespace detail {

// Discards the unread request body, which would otherwise be parsed as the connection's next request.
inline void skip_body(Poco::Net::HTTPServerRequest& request, Poco::Net::HTTPServerResponse& response) {
  constexpr std::streamsize max_skipped_bytes = 1 << 20;
  std::istream& rest = request.stream();
  if (rest.good()) rest.ignore(max_skipped_bytes);
  if (rest.good()) response.setKeepAlive(false);
}

inline void send_problem(Poco::Net::HTTPServerResponse& response, HTTPResponse::HTTPStatus status,
                         const service::error_response& failure) {
  response.setStatusAndReason(status);
  response.setContentType(problem_type);
  if (status == HTTPResponse::HTTP_SERVICE_UNAVAILABLE) response.set("Retry-After", "1");
  const std::string body = encode_problem(status, failure);
  response.sendBuffer(body.data(), body.size());
}

}  // namespace detail

/// Runs `handler` as part of the caller's transaction (see client::serve()) and responds with the string that
/// it returns, if any. Set the status and headers of `response` before this call, because a duplicate request
/// gets the same response without running `handler`.
///
/// If `handler` throws a vow::error or an http_error, responds with an application/problem+json body. For any
/// other exception, responds with 500 without revealing the message and rethrows to POCO's ErrorHandler.
template <blocking<tx&> Handler>
void serve(client& owner, std::string_view name, Poco::Net::HTTPServerRequest& request,
           Poco::Net::HTTPServerResponse& response, Handler&& handler,
           const run_options& options = run_options{}) {
  headers propagated;
  for (const std::string& header : {std::string(context_header), std::string(seata_header)}) {
    propagated[header] = request.get(header, "");
  }
  const std::string trace(traceparent_header);
  if (request.has(trace)) propagated[trace] = request.get(trace);

  reply served;
  try {
    served = owner.serve(name, propagated, handler, options);
  } catch (const http_error& failure) {
    detail::skip_body(request, response);
    detail::send_problem(response, failure.status(),
                         {.code = {}, .message = failure.what(), .remedy = {}, .retryable = false});
    return;
  } catch (const error& failure) {
    detail::skip_body(request, response);
    detail::send_problem(response, http_status(failure), service::to_error_response(failure));
    return;
  } catch (...) {
    // Without a response, POCO would close the connection and the caller would retry.
    response.setKeepAlive(false);
    detail::send_problem(
        response, HTTPResponse::HTTP_INTERNAL_SERVER_ERROR,
        {.code = {}, .message = "the request handler failed", .remedy = {}, .retryable = false});
    throw;
  }

  detail::skip_body(request, response);
  for (const auto& [header, value] : served.headers) response.set(header, value);
  response.sendBuffer(served.body.data(), served.body.size());
}

}  // namespace vow::poco
