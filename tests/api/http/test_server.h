// Test fixture: an HTTP server backed by a scripted coordinator.
#pragma once

#include <string>

#include "coordinator/api/http/server.h"
#include "tests/api/http/fake_coordinator.h"
#include "tests/api/http/wire.h"

namespace vow::http {

// Returns default options with a free port and a response timeout that tolerates a loaded machine.
[[nodiscard]] inline Options test_options() {
  Options options;
  options.port = 0;
  options.allowed_hosts = std::make_shared<AllowedHosts>("x");
  options.response_timeout_ms = 60'000;
  return options;
}

class TestServer {
 public:
  explicit TestServer(const Options& options = test_options())
      : server_(options, loop), port_(*server_.start()) {}

  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] Reply get(std::string_view target) const { return call(port_, "GET", target); }
  [[nodiscard]] Reply post(std::string_view target, std::string_view body = "") const {
    return call(port_, "POST", target, body);
  }
  [[nodiscard]] Reply remove(std::string_view target, std::string_view body = "") const {
    return call(port_, "DELETE", target, body);
  }
  // Waits until `requests` tasks are queued on the paused loop. Returns false on timeout.
  [[nodiscard]] bool await_queued(std::size_t requests) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (loop.queued() < requests && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
    return loop.queued() == requests;
  }
  void stop() { server_.stop(); }
  void run_on_loop(const std::function<void(FakeCoordinator&)>& task) { loop.run_on_loop(task); }

  FakeLoop loop;

 private:
  Server server_;
  std::uint16_t port_;
};

// Returns "/v1/transactions/<xid>" followed by `rest`.
[[nodiscard]] inline std::string transaction(std::string_view rest = "") {
  return "/v1/transactions/" + to_string(FakeCoordinator::some_xid()) + std::string(rest);
}

}  // namespace vow::http
