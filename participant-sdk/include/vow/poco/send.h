/// @file
/// The client side of an HTTP call within a transaction.
#pragma once

#include <algorithm>
#include <chrono>
#include <istream>
#include <ostream>
#include <string>
#include <utility>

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

/// A service's HTTP response.
struct answer {
  HTTPResponse response;
  std::string body;
};

/// The service responded with a status other than 2xx.
class bad_status : public rolled_back {
 public:
  /// Constructs the error from the service's response.
  bad_status(facts about, answer got) : rolled_back(std::move(about)), got_(std::move(got)) {}
  /// Returns the HTTP status of the response.
  [[nodiscard]] HTTPResponse::HTTPStatus status() const { return got_.response.getStatus(); }
  /// Returns the whole response.
  [[nodiscard]] const answer& got() const { return got_; }

 private:
  answer got_;
};

namespace detail {

// Limits the session's timeout to `remaining` for the lifetime of this object.
class bounded_timeout {
 public:
  bounded_timeout(HTTPClientSession& of, std::chrono::milliseconds left) : of_(of), before_(of.getTimeout()) {
    const Poco::Timespan longest(static_cast<Poco::Timespan::TimeDiff>(left.count()) * 1'000);
    if (longest < before_) of_.setTimeout(longest);
  }
  ~bounded_timeout() {
    if (of_.getTimeout() != before_) of_.setTimeout(before_);
  }
  bounded_timeout(const bounded_timeout&) = delete;
  bounded_timeout& operator=(const bounded_timeout&) = delete;

 private:
  HTTPClientSession& of_;
  const Poco::Timespan before_;
};

// Detects a truncated body, because POCO treats a closed connection as the end of the body.
inline bool is_whole(const HTTPRequest& request, const answer& got) {
  const auto status = got.response.getStatus();
  const bool has_none = request.getMethod() == HTTPRequest::HTTP_HEAD ||
                        status == HTTPResponse::HTTP_NO_CONTENT || status == HTTPResponse::HTTP_NOT_MODIFIED;
  return has_none || !got.response.hasContentLength() ||
         got.response.getContentLength64() == static_cast<Poco::Int64>(got.body.size());
}

// Sends the request once. Throws a POCO exception if the response is incomplete.
inline answer send_once(HTTPClientSession& to, HTTPRequest request, const std::string& body) {
  const std::string& method = request.getMethod();
  const bool has_body = !body.empty() || method == HTTPRequest::HTTP_POST ||
                        method == HTTPRequest::HTTP_PUT || method == HTTPRequest::HTTP_PATCH;
  request.setChunkedTransferEncoding(false);
  if (has_body) request.setContentLength64(static_cast<Poco::Int64>(body.size()));
  to.sendRequest(request) << body;
  answer got;
  std::istream& from = to.receiveResponse(got.response);
  Poco::StreamCopier::copyToString(from, got.body);
  if (to.networkException() != nullptr) to.networkException()->rethrow();
  if (!is_whole(request, got)) throw Poco::Net::NoMessageException("the response is truncated");
  return got;
}

inline answer send_until_answered(service::sendings& sendings, HTTPClientSession& to,
                                  const HTTPRequest& request, const std::string& body) {
  const auto lose = [&](const Poco::Exception& why) {
    to.reset();
    sendings.lost(why.displayText());
  };
  while (true) {
    const bounded_timeout bounded(to, sendings.time_left());
    try {
      return send_once(to, request, body);
    } catch (const Poco::IOException& why) {  // network error
      lose(why);
    } catch (const Poco::TimeoutException& why) {
      lose(why);
    }
  }
}

}  // namespace detail

/// Sends `request` with `body` as part of the transaction and returns the successful response. The request's
/// own headers, such as traceparent, are preserved.
///
/// If the connection fails or the session times out before the response is complete, retries the call
/// according to `policy` until the transaction's deadline. The body is a string so that it can be resent. Set
/// a session timeout of a few seconds to leave time for retries.
///
/// Throws bad_status if the status is not 2xx, and rolled_back if there is no response; client::run() retries
/// if the error is retryable. Redirects are not followed. Truncation of a response without Content-Length is
/// not detected, but does not affect atomicity.
inline answer send(tx& in, HTTPClientSession& to, HTTPRequest request, const std::string& body = {},
                   const retry& how = service::sent_thrice) {
  vow::call call = in.call();
  for (const auto& [name, value] : call.headers()) request.set(name, value);
  const std::string where = request.getMethod() + (to.secure() ? " https://" : " http://") + to.getHost() +
                            ":" + std::to_string(to.getPort()) + request.getURI();
  service::sendings sendings(in, where, how);
  answer got = detail::send_until_answered(sendings, to, request, body);
  const int status = got.response.getStatus();
  if (status < 200 || status > 299) {
    error::facts about = service::not_done(in, where, statement_in(got.response, got.body));
    throw bad_status(std::move(about), std::move(got));
  }
  const std::string branches(branches_header);
  call.answered(got.response.has(branches) ? headers{{branches, got.response.get(branches)}} : headers());
  return got;
}

}  // namespace vow::poco
