// Asynchronous HTTP client that runs thousands of concurrent requests on its own thread. Does not follow
// redirects, and closes a connection as soon as its response exceeds a limit.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/http/host_resolver.h"
#include "common/tls/context.h"

namespace vow::http {

// Returns the host and port as libcurl parses them. Returns empty strings if the URL has credentials or
// spells the host differently, such as 0x7f.1, because the caller may then have taken it for another host.
[[nodiscard]] std::pair<std::string, std::string> parse_host_and_port(const std::string& url);

class Client {
 public:
  // The most that one connection needs, which is while its host is being resolved.
  static constexpr int descriptors_per_connection = 5;

  struct Options {
    const char* thread_name = "vow-sender";
    // Includes idle connections. A request fails if this many are in flight.
    std::size_t max_connections = 4'096;
    // The certificate to present and the only authorities to trust. Without it, the client trusts those of
    // the system.
    std::shared_ptr<const tls::Context> tls{};
    HostResolver::Lookup lookup = &net::resolve;
    // While all unfinished responses together exceed this size, one that grows beyond 64 KiB fails.
    std::size_t max_buffered_bytes = SIZE_MAX;
  };
  struct OutgoingRequest {
    std::string method;
    std::string url;
    std::vector<std::pair<std::string, std::string>> headers;
    std::string body;
    std::chrono::milliseconds timeout{0};
    std::size_t max_response_bytes = 0;            // a longer body is cut off and returned as empty
    std::chrono::milliseconds connect_timeout{0};  // 0 leaves it to `timeout`
    // libcurl resends a request if a reused connection closes without a response. False opens a new
    // connection.
    bool may_resend = true;
    // Fails the request instead of resending it, and still reuses connections.
    bool never_resends = false;
    std::stop_token cancellation{};  // aborts the request within a second
    // The authorities to trust and the certificate to present, each unless it is empty. Ignored if
    // Options::tls is set.
    std::shared_ptr<const tls::Pem> certificates{};
    std::vector<std::string> response_headers{};  // the names of the headers to return
  };
  struct ClientResponse {
    int status = 0;
    std::string body;
    bool is_too_long = false;
    std::uint64_t retry_after_ms = 0;              // from the Retry-After header
    std::map<std::string, std::string> headers{};  // those of `response_headers` that the response has
  };
  struct TransportError {
    std::string message;
    bool may_have_arrived = false;
  };
  using Done = std::function<void(Result<ClientResponse, TransportError>)>;

  // Schedules `run_next` on another thread, which calls it until it returns false. Each call runs one callback.
  // Returns false if that thread has no capacity; the client then tries again.
  using Executor = std::function<bool(std::function<bool()> run_next)>;

  // Without an executor, the callbacks run on the client's thread, which they must not block.
  explicit Client(Options options, Executor executor = nullptr);
  // Abandons requests in flight without calling their callbacks.
  ~Client();
  // Thread-safe. `done` is called later.
  void send(OutgoingRequest request, Done done);
  // Thread-safe. Calls `done` with an error, like send().
  void fail(std::string message, Done done);

 private:
  class Worker;
  const std::unique_ptr<Worker> worker_;
};

}  // namespace vow::http
