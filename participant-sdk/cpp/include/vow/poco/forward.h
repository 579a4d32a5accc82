/// @file
/// Passes a shared call on to the instance of this service that has the transaction's branch.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <istream>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <string_view>

#include <Poco/Exception.h>
#include <Poco/Net/HTTPClientSession.h>
#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>
#include <Poco/Net/SocketAddress.h>
#include <Poco/String.h>
#include <Poco/StringTokenizer.h>
#include <Poco/Timespan.h>
#include <Poco/URI.h>

#include "vow/call.h"
#include "vow/client.h"
#include "vow/poco/exchange.h"
#include "vow/service.h"

namespace vow::poco {

namespace detail {

inline arrival arrival_of(const Poco::Net::HTTPServerRequest& request) {
  const Poco::Net::SocketAddress& local = request.serverAddress();
  const bool has_url = local.family() != Poco::Net::SocketAddress::UNIX_LOCAL;
  const std::string scheme = request.secure() ? "https://" : "http://";
  return {.url = has_url ? scheme + local.toString() : "", .host = request.get("Host", "")};
}

// POCO decodes the encoded words of RFC 2047 when it reads a header, and does not encode them when it writes one. A
// decoded line break would therefore add a header, or a whole request, that no gateway has seen.
inline void throw_if_line_break(const Poco::Net::MessageHeader& headers) {
  constexpr std::string_view forbidden("\r\n\0", 3);
  for (const auto& [name, value] : headers) {
    if ((name + value).find_first_of(forbidden) != std::string::npos)
      throw Poco::DataException("a header contains a line break");
  }
}

// Copies all headers except for those that concern one connection, or the framing of the body.
inline void copy_end_to_end_headers(const Poco::Net::MessageHeader& from, Poco::Net::MessageHeader& to) {
  std::set<std::string> omitted{"connection",
                                "content-length",
                                "expect",
                                "keep-alive",
                                "proxy-authenticate",
                                "proxy-authorization",
                                "proxy-connection",
                                "te",
                                "trailer",
                                "transfer-encoding",
                                "upgrade"};
  const std::string connection = Poco::toLower(from.get("Connection", ""));
  for (const std::string& name : Poco::StringTokenizer(connection, ",", Poco::StringTokenizer::TOK_TRIM))
    omitted.insert(name);

  for (const auto& [name, value] : from) {
    if (!omitted.contains(Poco::toLower(name))) to.add(name, value);
  }
}

inline std::string read_limited(std::istream& stream) {
  constexpr std::size_t max_body_bytes = std::size_t{16} << 20;

  std::string body;
  std::array<char, 8'192> buffer{};
  while (stream.good() && body.size() <= max_body_bytes) {
    stream.read(buffer.data(), buffer.size());
    body.append(buffer.data(), static_cast<std::size_t>(stream.gcount()));
  }

  if (body.size() > max_body_bytes) throw Poco::DataException("a body has more than 16 MiB");
  if (stream.bad()) throw Poco::IOException("the connection failed within a body");
  return body;
}

inline std::string read_request_body(Poco::Net::HTTPServerRequest& request) {
  if (!request.hasContentLength() && !request.getChunkedTransferEncoding()) return {};

  std::string body = read_limited(request.stream());
  if (!has_declared_length(request, body)) {
    throw Poco::DataException(
        "the request's body is incomplete; call vow::poco::forward() before reading it");
  }
  return body;
}

// Sends the request once, and returns the body of the response. Throws a POCO exception unless that is complete.
inline std::string send_to_holder(const service::holder& target, Poco::Net::HTTPServerRequest& request,
                                  HTTPResponse& head) {
  const Poco::URI address(target.url);
  if (address.getScheme() != "http") throw Poco::NotImplementedException("forwarding over TLS");

  // The path is only a part of the request line, so it cannot change the address.
  const std::string body = read_request_body(request);
  Poco::Net::HTTPRequest copy(request.getMethod(), request.getURI(), Poco::Net::HTTPMessage::HTTP_1_1);
  copy_end_to_end_headers(request, copy);
  copy.set(std::string(forwarded_header), "1");
  throw_if_line_break(copy);
  copy.setContentLength64(static_cast<Poco::Int64>(body.size()));

  const auto time_left = std::chrono::duration_cast<std::chrono::microseconds>(
      target.deadline - std::chrono::steady_clock::now());
  if (time_left.count() <= 0) throw Poco::TimeoutException("the transaction's deadline has passed");

  Poco::Net::HTTPClientSession session(address.getHost(), address.getPort());
  session.setProxyConfig({});
  session.setTimeout(Poco::Timespan(time_left.count()));
  session.sendRequest(copy) << body;

  std::string received = read_limited(session.receiveResponse(head));
  if (session.networkException() != nullptr) session.networkException()->rethrow();
  if (!has_no_body(copy, head) && !has_declared_length(head, received))
    throw Poco::DataException("the response is truncated");
  throw_if_line_break(head);
  return received;
}

// Sends the holder's response in place of anything that the application has set.
inline void relay(Poco::Net::HTTPServerRequest& request, Poco::Net::HTTPServerResponse& response,
                  const HTTPResponse& head, const std::string& body) {
  const bool keeps_alive = response.getKeepAlive();
  response.clear();
  response.setKeepAlive(keeps_alive);
  response.setStatusAndReason(head.getStatus(), head.getReason());
  copy_end_to_end_headers(head, response);

  if (!has_no_body(request, head)) return response.sendBuffer(body.data(), body.size());
  if (head.hasContentLength()) response.setContentLength64(head.getContentLength64());
  response.send();
}

}  // namespace detail

/// Passes the request on if it must continue a shared branch that another instance of this service has, and sends that
/// instance's response. Returns false, and changes nothing, if this process must serve the request.
///
/// serve() does this too, but only for a request with a Content-Length whose body is still unread. So call this function
/// after authenticating the caller, and **before reading the body**. The instances must reach each other without TLS.
/// Otherwise, and if the other instance does not respond, the response is the retryable error VOW-2109.
///
/// @code
/// if (vow::poco::forward(client, request, response)) return;
/// @endcode
[[nodiscard]] inline bool forward(client& owner, Poco::Net::HTTPServerRequest& request,
                                  Poco::Net::HTTPServerResponse& response) {
  const std::optional<service::holder> target =
      service::find_holder(owner, detail::propagated_headers(request), detail::arrival_of(request));
  if (!target) return false;

  HTTPResponse head;
  std::string body;
  try {
    body = detail::send_to_holder(*target, request, head);
  } catch (const Poco::Exception& cause) {
    const std::string problem =
        detail::set_problem(response, service::forwarding_failure(*target, cause.displayText()));
    detail::respond(request, response, {}, problem);
    return true;
  }

  detail::relay(request, response, head, body);
  return true;
}

}  // namespace vow::poco
