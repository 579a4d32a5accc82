/// @file
/// The client side of an HTTP call within a transaction.
#pragma once

#include <algorithm>
#include <chrono>
#include <exception>
#include <istream>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <Poco/Exception.h>
#include <Poco/Net/HTTPClientSession.h>
#include <Poco/Net/HTTPRequest.h>
#include <Poco/Net/HTTPResponse.h>
#include <Poco/Net/NetException.h>
#include <Poco/StreamCopier.h>
#include <Poco/Timespan.h>

#include "vow/call.h"
#include "vow/error.h"
#include "vow/poco/exchange.h"
#include "vow/poco/problem.h"
#include "vow/service.h"
#include "vow/tx.h"

namespace vow::poco {

using Poco::Net::HTTPClientSession;
using Poco::Net::HTTPRequest;

/// Options for one call.
struct send_options {
  /// The 4xx statuses after which the transaction continues, such as `{404}`. send() returns such a response
  /// if the service confirms that the request had no effect. A 2xx status applies to a response with the header `vow-failed`.
  std::vector<int> expect{};
  vow::retry retry = service::default_retry;
  /// Marks a service that takes part through a Seata client; see tx::seata_call(). Any 2xx status completes
  /// the call, and `expect` does not apply.
  bool seata = false;
  /// Replaces run_options::calls for this call.
  std::optional<call_mode> mode{};
};

/// A service's HTTP response.
struct http_response {
  HTTPResponse head;
  std::string body;
};

/// The service responded with an unexpected failure: a status other than 2xx, or the header `vow-failed`.
class bad_status : public rolled_back {
 public:
  /// Constructs the error from the service's response.
  bad_status(details fields, http_response received)
      : rolled_back(std::move(fields)), response_(std::move(received)) {}
  /// Returns the HTTP status of the response.
  [[nodiscard]] HTTPResponse::HTTPStatus status() const { return response_.head.getStatus(); }
  /// Returns the whole response.
  [[nodiscard]] const http_response& response() const { return response_; }

 private:
  http_response response_;
};

namespace detail {

// Limits the session's timeout to `remaining` for the lifetime of this object.
class bounded_timeout {
 public:
  bounded_timeout(HTTPClientSession& session, std::chrono::milliseconds remaining)
      : session_(session), previous_(session.getTimeout()) {
    const Poco::Timespan limit(static_cast<Poco::Timespan::TimeDiff>(remaining.count()) * 1'000);
    if (limit < previous_) session_.setTimeout(limit);
  }
  ~bounded_timeout() {
    if (session_.getTimeout() != previous_) session_.setTimeout(previous_);
  }
  bounded_timeout(const bounded_timeout&) = delete;
  bounded_timeout& operator=(const bounded_timeout&) = delete;

 private:
  HTTPClientSession& session_;
  const Poco::Timespan previous_;
};

// Sends the request once. Throws a POCO exception if the response is incomplete.
inline http_response send_once(HTTPClientSession& session, HTTPRequest request, const std::string& body) {
  const std::string& method = request.getMethod();
  const bool has_body = !body.empty() || method == HTTPRequest::HTTP_POST ||
                        method == HTTPRequest::HTTP_PUT || method == HTTPRequest::HTTP_PATCH;
  request.setChunkedTransferEncoding(false);
  if (has_body) request.setContentLength64(static_cast<Poco::Int64>(body.size()));
  session.sendRequest(request) << body;

  http_response received;
  std::istream& stream = session.receiveResponse(received.head);
  Poco::StreamCopier::copyToString(stream, received.body);
  if (session.networkException() != nullptr) session.networkException()->rethrow();
  if (!has_no_body(request, received.head) && !has_declared_length(received.head, received.body)) {
    throw Poco::Net::NoMessageException("the response is truncated");
  }
  return received;
}

inline http_response send_with_retries(service::request_retrier& request_retrier, HTTPClientSession& session,
                                       const HTTPRequest& request, const std::string& body) {
  const auto on_failure = [&](const Poco::Exception& cause) {
    session.reset();
    request_retrier.wait_before_retry(cause.displayText());
  };

  while (true) {
    const bounded_timeout bounded(session, request_retrier.time_left());
    try {
      return send_once(session, request, body);
    } catch (const Poco::IOException& cause) {  // network error
      on_failure(cause);
    } catch (const Poco::TimeoutException& cause) {
      on_failure(cause);
    }
  }
}

inline void set_headers(HTTPRequest& request, const vow::call& outgoing) {
  // The application may have copied these from another request.
  for (const std::string_view name : {seata_header, seata_header_alias, forwarded_header})
    request.erase(std::string(name));

  for (const auto& [name, value] : outgoing.headers()) {
    if (name == traceparent_header && request.has(name)) continue;
    request.erase(name);
    request.set(name, value);
  }
}

// Returns false if the response is a failure.
inline bool complete(vow::call& outgoing, const HTTPResponse& head, const std::vector<int>& expected) {
  const bool is_marked_as_failed = !head.get(std::string(failed_header), "").empty();
  if (is_success(head.getStatus()) && !is_marked_as_failed) {
    outgoing.complete(propagated_headers(head));
    return true;
  }

  const int status = head.getStatus();
  const bool may_be_expected = status / 100 == 4 || is_success(head.getStatus());
  const bool is_expected = may_be_expected && std::ranges::find(expected, status) != expected.end();
  return is_expected && outgoing.complete_expected(propagated_headers(head));
}

inline service::error_response describe_failure(const http_response& received) {
  service::error_response failure = parse_error_response(received.head, received.body);
  if (!is_success(received.head.getStatus())) return failure;

  // The status says nothing about such a failure, so quote the application's own message.
  constexpr std::size_t max_quoted_bytes = 200;
  failure.message += ", marked as a failure: " + received.body.substr(0, max_quoted_bytes);
  failure.retryable = false;
  return failure;
}

}  // namespace detail

/// Sends `request` with `body` as part of the transaction and returns the successful or expected response. The
/// request's own headers, such as traceparent, are preserved.
///
/// If the connection fails or the session times out before the response is complete, retries the call
/// according to `options` until the transaction's deadline. The body is a string so that it can be resent. Set
/// a session timeout of a few seconds to leave time for retries. In a registered transaction, the call is
/// not retried.
///
/// A shared call turns on the session's keep-alive. Use one session for all such calls of a transaction to a host, so that
/// they reach the same process.
///
/// Throws bad_status for any other response, and rolled_back if there is no response. The transaction then cannot
/// commit, even if the application catches the error. Redirects are not followed. Truncation of a response without
/// Content-Length is not detected, but does not affect atomicity.
///
/// @code
/// const Poco::Net::HTTPRequest refund("POST", "/refund", Poco::Net::HTTPMessage::HTTP_1_1);
/// const auto response = vow::poco::send(tx, payments_session, refund, R"({"id": 7})", {.expect = {404}});
/// const bool was_refunded = response.head.getStatus() != 404;
/// @endcode
inline http_response send(tx& txn, HTTPClientSession& session, HTTPRequest request,
                          const std::string& body = {}, const send_options& options = {}) {
  const std::string host = session.getHost() + ":" + std::to_string(session.getPort());
  const std::string target =
      request.getMethod() + (session.secure() ? " https://" : " http://") + host + request.getURI();

  vow::call call = options.seata ? txn.seata_call(target) : txn.call(host, options.mode);
  detail::set_headers(request, call);
  if (call.mode() == call_mode::shared) {
    session.setKeepAlive(true);
    request.setKeepAlive(true);
  }

  service::request_retrier retrier(txn, target, options.retry);
  try {
    http_response received = detail::send_with_retries(retrier, session, request, body);
    if (detail::complete(call, received.head, options.expect)) return received;

    error::details fields = service::call_failure(txn, target, detail::describe_failure(received));
    throw bad_status(std::move(fields), std::move(received));
  } catch (...) {
    call.fail(std::current_exception());
    throw;
  }
}

}  // namespace vow::poco
