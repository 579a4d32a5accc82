// Asynchronous HTTP client that runs thousands of concurrent requests on its own thread. Does not follow
// redirects, and closes a connection as soon as its response exceeds a limit.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/common/tls/context.h"
#include "coordinator/service/coordinator.h"

namespace vow::http {

class Client {
 public:
  // The most that one connection needs, which is while its resolver thread runs.
  static constexpr int descriptors_per_connection = 5;

  struct Options {
    const char* thread_name = "vow-sender";
    // Returns an error message if the host is not allowed, or an empty string. `host` is empty if the URL has
    // none.
    std::function<std::string(const std::string& host, const std::string& host_and_port)> check_host =
        [](const std::string&, const std::string&) { return std::string(); };
    // Includes idle connections. A request fails if this many are in flight.
    std::size_t max_connections = 4'096;
    // The certificate to present and the only authorities to trust. Without it, the client trusts those of the system.
    std::shared_ptr<const tls::Context> tls{};
  };
  struct OutgoingRequest {
    std::string method;
    std::string url;
    std::vector<std::pair<std::string, std::string>> headers;
    std::string body;
    std::chrono::milliseconds timeout{0};
    std::size_t max_response_bytes = 0;            // a longer body is cut off and returned as empty
    std::chrono::milliseconds connect_timeout{0};  // 0 leaves it to `timeout`
    // libcurl resends a request if a reused connection closes without a response. False opens a new connection.
    bool may_resend = true;
    std::stop_token cancellation{};  // aborts the request within a second
  };
  struct ClientResponse {
    int status = 0;
    std::string body;
  };
  struct TransportError {
    std::string message;
    bool may_have_arrived = false;
  };
  using Done = std::function<void(Result<ClientResponse, TransportError>)>;

  Client(Options options, services::Loop& loop);
  // Abandons requests in flight without calling their callbacks.
  ~Client();
  // Thread-safe. `done` is called later, on the event loop.
  void send(OutgoingRequest request, Done done);

 private:
  class Worker;
  const std::unique_ptr<Worker> worker_;
};

}  // namespace vow::http
