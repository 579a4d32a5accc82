/// @file
/// The client side of an HTTP call within a transaction.
#pragma once

#include <algorithm>
#include <chrono>
#include <exception>
#include <istream>
#include <ostream>
#include <string>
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
#include "vow/poco/problem.h"
#include "vow/service.h"
#include "vow/tx.h"

namespace vow::poco {

using Poco::Net::HTTPClientSession;
using Poco::Net::HTTPRequest;

/// Options for one call.
struct send_options {
  /// The 4xx statuses after which the transaction continues, such as `{404}`. send() returns such a response
  /// if the service confirms that the request had no effect.
  std::vector<int> expect{};
  vow::retry retry = service::default_retry;
  /// Marks a service that takes part through a Seata client; see tx::seata_call(). Any 2xx status completes
  /// the call, and `expect` does not apply.
  bool seata = false;
};

/// A service's HTTP response.
struct http_response {
  HTTPResponse head;
  std::string body;
};

/// The service responded with a status that is neither 2xx nor expected.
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

// Detects a truncated body, because POCO treats a closed connection as the end of the body.
inline bool is_complete(const HTTPRequest& request, const http_response& received) {
  const auto status = received.head.getStatus();
  const bool has_no_body = request.getMethod() == HTTPRequest::HTTP_HEAD ||
                           status == HTTPResponse::HTTP_NO_CONTENT ||
                           status == HTTPResponse::HTTP_NOT_MODIFIED;
  return has_no_body || !received.head.hasContentLength() ||
         received.head.getContentLength64() == static_cast<Poco::Int64>(received.body.size());
}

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
  if (!is_complete(request, received)) throw Poco::Net::NoMessageException("the response is truncated");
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

// Returns false if the response is a failure.
inline bool complete(vow::call& outgoing, const HTTPResponse& head, const std::vector<int>& expected) {
  const std::string name(branches_header);
  const headers branches = head.has(name) ? headers{{name, head.get(name)}} : headers();
  if (is_success(head.getStatus())) {
    outgoing.complete(branches);
    return true;
  }

  const int status = head.getStatus();
  const bool is_expected = status / 100 == 4 && std::ranges::find(expected, status) != expected.end();
  return is_expected && outgoing.complete_expected(branches);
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
/// Throws bad_status for any other status, and rolled_back if there is no response. The transaction then cannot
/// commit, even if the application catches the error; client::run() retries if the error is retryable. Redirects are not
/// followed. Truncation of a response without Content-Length is not detected, but does not affect atomicity.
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

  const access_mode mode = is_write(request.getMethod()) ? access_mode::read_write : access_mode::read_only;
  vow::call call = options.seata ? txn.seata_call(target) : txn.call(host, mode);
  request.erase(std::string(seata_header));  // The application may have copied it from another request.
  for (const auto& [name, value] : call.headers()) {
    if (name != traceparent_header || !request.has(name)) request.set(name, value);
  }

  service::request_retrier retrier(txn, target, options.retry);
  try {
    http_response received = detail::send_with_retries(retrier, session, request, body);
    if (detail::complete(call, received.head, options.expect)) return received;

    error::details fields =
        service::call_failure(txn, target, parse_error_response(received.head, received.body));
    throw bad_status(std::move(fields), std::move(received));
  } catch (...) {
    call.fail(std::current_exception());
    throw;
  }
}

}  // namespace vow::poco
