// Asynchronous HTTP client that runs thousands of concurrent requests on its own thread. Does not follow
// redirects.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/service/coordinator.h"

namespace vow::http {

class Sender {
 public:
  struct Options {
    const char* thread = "vow-sender";  // thread name
    // Returns an error message if the host is not allowed, or an empty string. `host` is empty if the URL has
    // none.
    std::function<std::string(const std::string& host, const std::string& with_port)> refusal =
        [](const std::string&, const std::string&) { return std::string(); };
  };
  struct Outgoing {
    std::string method;
    std::string url;
    std::vector<std::pair<std::string, std::string>> headers;
    std::string body;
    std::chrono::milliseconds timeout{0};
    std::size_t response_bytes_max = 0;  // a longer body is returned as empty
    std::size_t at_once_max =
        std::numeric_limits<std::size_t>::max();  // fails if this many are in flight
  };
  struct Received {
    int status = 0;
    std::string body;
  };
  // Receives the response or a transport error.
  using Done = std::function<void(Result<Received, std::string>)>;

  Sender(Options options, services::Loop& loop);
  // Abandons requests in flight without calling their callbacks.
  ~Sender();
  // Thread-safe. `done` is called later, on the loop.
  void send(Outgoing request, Done done);

 private:
  class Worker;
  const std::unique_ptr<Worker> worker_;
};

}  // namespace vow::http
