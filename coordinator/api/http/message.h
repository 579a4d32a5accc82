// HTTP request and response values, independent of sockets.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/net/peer.h"
#include "coordinator/service/types/requests.h"
#include "thrift/gen/client/client_types.h"

namespace vow::http {

using Headers = std::vector<std::pair<std::string, std::string>>;

struct Request {
  std::string method;
  std::string target;  // path and query, undecoded
  Headers headers{};   // names are lowercase
  std::string body{};
  net::Peer peer{};

  // Returns the first value of the header with this lowercase name, or an empty string.
  [[nodiscard]] std::string_view header(std::string_view name) const;
};

struct Response {
  int status = 200;
  std::string type = "application/json";
  std::string body;
  Headers headers{};  // in addition to the standard ones
};

[[nodiscard]] Response plain(int status, std::string text);
[[nodiscard]] std::string serialize(const Response& response, const std::string& version, bool keep_alive,
                                    bool head_only);
// Builds an error response. The status is derived from the error code unless `status` is nonzero.
[[nodiscard]] Response error_response(const wire::Error& error, int status = 0);
[[nodiscard]] Response error_response(services::Error::Code code, std::string message, int status = 0);

// Returns true if `address` contains only host and port characters, so it is safe in a URL or header.
[[nodiscard]] bool is_plain_address(std::string_view address);

// Returns the request's trace context, which is empty unless `traceparent` is valid.
[[nodiscard]] services::TraceContext trace_context(const Request& request);

// Decoded path segments and query parameters.
struct Target {
  std::vector<std::string> segments;
  std::vector<std::pair<std::string, std::string>> query;
};
[[nodiscard]] Result<Target, std::string> parse_target(std::string_view target);

}  // namespace vow::http
