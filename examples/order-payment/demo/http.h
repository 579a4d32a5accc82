// A minimal blocking HTTP client for loopback.
#pragma once

#include <cstdint>
#include <string>

#include <Poco/JSON/Object.h>

namespace vow::demo::http {

struct Response {
  int status = 0;  // 0 if no response arrived
  std::string body;

  // Returns an empty object if the body is not a JSON object.
  [[nodiscard]] Poco::JSON::Object json() const;
};

[[nodiscard]] Response get(std::uint16_t port, const std::string& path);
[[nodiscard]] Response send(const std::string& method, std::uint16_t port, const std::string& path,
                            const std::string& body);

}  // namespace vow::demo::http
