// A raw HTTP client connection that can send malformed input. All waits have timeouts.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <Poco/JSON/Object.h>

#include "common/tls/context.h"

namespace vow::http {

struct Reply {
  int status = 0;                              // 0 if the server closed without responding
  std::map<std::string, std::string> headers;  // by lower-case name
  std::string body;

  [[nodiscard]] Poco::JSON::Object::Ptr json() const;
  // Returns "code: message" of an error response.
  [[nodiscard]] std::string error() const;
  // Returns a string or number member of the body as a string.
  [[nodiscard]] std::string member(const std::string& name) const;
};

class RawClient {
 public:
  // A nonzero `receive_bytes` shrinks the receive buffer, to simulate a client that does not read.
  explicit RawClient(std::uint16_t port, int receive_bytes = 0);
  // Connects with TLS. If the handshake fails, the connection appears closed.
  RawClient(std::uint16_t port, const tls::Context& context);
  ~RawClient();
  RawClient(const RawClient&) = delete;
  RawClient& operator=(const RawClient&) = delete;

  // Returns false if the server has closed the connection.
  bool send(std::string_view bytes);
  // Sends EOF.
  void finish();
  [[nodiscard]] Reply read(bool is_head = false);
  // Returns the next `size` bytes, or nullopt on EOF or if no data arrives for `timeout`.
  [[nodiscard]] std::optional<std::string> take(std::size_t size, std::chrono::milliseconds timeout);
  // Returns true if the server closes the connection within the timeout without sending data.
  [[nodiscard]] bool is_closed(std::chrono::milliseconds timeout);
  // Returns true if data is available to read.
  [[nodiscard]] bool has_data();

 private:
  // Returns false on EOF or timeout.
  bool receive(std::chrono::milliseconds timeout);
  [[nodiscard]] std::optional<std::string> take_until(std::string_view end);

  int socket_;
  tls::Owned<SSL> tls_;
  std::string received_;
};

// Sends one request on a new connection.
[[nodiscard]] Reply call(std::uint16_t port, std::string_view method, std::string_view target,
                         std::string_view body = "");
[[nodiscard]] std::string request_text(std::string_view method, std::string_view target,
                                       std::string_view body = "", std::string_view headers = "");

}  // namespace vow::http
