// The coordinator's HTTP server.
//
//   accept ──▶ Connection reads a request (request_parser.h) ──▶ Router ──▶ an API call (calls.cc)
//                   ▲                                                           │
//                   └── Connection writes the response ◀── the coordinator ◀────┘
//
// Everything runs on one non-blocking thread, `vow-http`, so a long poll costs only memory. Every stage of a
// connection has a timeout. At the connection limit, idle connections are evicted first, then slow ones.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/net/acceptor.h"
#include "coordinator/api/calls/audit_log.h"
#include "coordinator/api/http/allowed_hosts.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/call_budget.h"

namespace vow::http {

class Forwarder;
class Routes;

struct Options : net::ListenOptions {
  std::size_t max_body_bytes = 1u << 20;
  std::uint32_t read_timeout_ms = 10'000;     // for a whole request, and for the first request to start
  std::uint32_t write_timeout_ms = 10'000;    // for a whole response
  std::uint32_t idle_timeout_ms = 30'000;     // between requests
  std::uint32_t admin_timeout_ms = 15'000;    // for an admin action to take effect
  std::uint32_t response_timeout_ms = 5'000;  // for the loop to respond, in addition to the requested wait
  std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>();
  std::shared_ptr<AllowedHosts> allowed_hosts = std::make_shared<AllowedHosts>();
  Routes* routes = nullptr;        // replaces all routes, for a port that serves another protocol
  Forwarder* forwarder = nullptr;  // with null, the node executes every call itself
  std::shared_ptr<const api::Authenticator> authenticator{};  // null disables authentication
  std::shared_ptr<api::AuditLog> audit = std::make_shared<api::AuditLog>();
  // Returns the state of a node whose loop has not started, or nullopt. Such a node serves only its probes,
  // its console files and init_cluster. Called on the server thread, as is the next function.
  std::function<std::optional<std::string>()> startup_state = [] { return std::nullopt; };
  // Passes an authorized init_cluster call to a starting node. Returns the reason if the node cannot
  // bootstrap.
  std::function<std::optional<std::string>()> request_init = [] { return std::nullopt; };
  // Returns process-wide metrics for /metrics. Called on the server thread.
  std::function<std::vector<Metric>()> process_metrics = [] { return std::vector<Metric>(); };
};

class Server {
 public:
  // The loop must outlive the server.
  Server(Options options, services::Loop& loop);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Starts listening. Returns the port or an error message.
  [[nodiscard]] Result<std::uint16_t, std::string> start();
  // Stops accepting, responds to waiting clients and closes all connections.
  void stop();

 private:
  class Running;
  const Options options_;
  services::Loop& loop_;
  std::unique_ptr<Running> running_;
};

}  // namespace vow::http
