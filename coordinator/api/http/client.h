// Sends requests by HTTP: thousands at a time, on one thread of its own. Redirects are not followed.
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
    const char* thread = "vow-sender";  // its name
    // Why nothing may be sent to this host; empty: it may. The host is empty if the URL has none.
    std::function<std::string(const std::string& host, const std::string& with_port)> refusal =
        [](const std::string&, const std::string&) { return std::string(); };
  };
  struct Outgoing {
    std::string method;
    std::string url;
    std::vector<std::pair<std::string, std::string>> headers;
    std::string body;
    std::chrono::milliseconds timeout{0};
    std::size_t response_bytes_max = 0;  // a longer body counts as empty
    std::size_t at_once_max =
        std::numeric_limits<std::size_t>::max();  // it is not sent beside so many others
  };
  struct Received {
    int status = 0;
    std::string body;
  };
  // The error says why there is no response.
  using Done = std::function<void(Result<Received, std::string>)>;

  Sender(Options options, services::Loop& loop);
  // Requests under way are given up, and never answered.
  ~Sender();
  // Any thread may call it. `done` is called later, on the loop.
  void send(Outgoing request, Done done);

 private:
  class Worker;
  const std::unique_ptr<Worker> worker_;
};

}  // namespace vow::http
