// A request as it was read and a response as it will be written: plain values, without sockets.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/common/base/result.h"
#include "coordinator/service/types/requests.h"
#include "thrift/gen/client/client_types.h"

namespace vow::http {

struct Request {
  std::string method;
  std::string target;  // the path with its query, as sent
  std::string host;    // headers of these names
  std::string origin;
  std::string member{};  // Vow-Member
  std::string body;
};

struct Response {
  int status = 200;
  std::string type = "application/json";
  std::string body;
  std::string allow{};              // of 405: which methods there are
  std::uint32_t retry_after_s = 0;  // 0: not said
  std::string policy{};             // of a page: its Content-Security-Policy
};

[[nodiscard]] Response plain(int status, std::string text);
// The response as it is sent. `stays`: another request may follow in this connection.
[[nodiscard]] std::string to_text(const Response& response, const std::string& version, bool stays,
                                  bool head_only);
// The status is the one that belongs to the problem's code, unless `status` gives a special one of HTTP's.
[[nodiscard]] Response refuse(const wire::Problem& problem, int status = 0);
[[nodiscard]] Response refuse(services::Problem::Code code, std::string why, int status = 0);

// Whether it is a host with its port and nothing else, so that it can stand in a URL or a header as it is.
[[nodiscard]] bool is_plain_address(std::string_view address);

// A target's path, cut at each '/' and decoded, and its query.
struct Target {
  std::vector<std::string> segments;
  std::vector<std::pair<std::string, std::string>> query;
};
[[nodiscard]] Result<Target, std::string> parse_target(std::string_view target);

}  // namespace vow::http
