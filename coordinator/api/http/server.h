// The coordinator's HTTP server, with JSON: for people, scripts and monitoring.
//
//   accept ──▶ Connection reads a request (request_parser.h) ──▶ Router ──▶ a call of the interface (calls.cc)
//                   ▲                                                           │
//                   └── Connection writes the response ◀── the coordinator ◀────┘
//
// Everything runs on one thread, `vow-http`, which never waits. So thousands of long polls cost only their
// memory. Nothing that a client sends or leaves unsent lasts longer than the options say. If there are too
// many connections, idle ones are closed for new ones, and then those that are slow.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/common/base/result.h"
#include "coordinator/service/coordinator.h"

namespace vow::http {

class Sender;

struct Options {
  std::string address = "127.0.0.1";
  std::uint16_t port = 7480;  // 0: any that is free
  std::size_t connections_max = 10'000;
  // A connection whose file descriptor is this number or higher is refused, unless an idle one can be closed
  // for it (net::ServerOptions).
  int descriptors_max = std::numeric_limits<int>::max();
  std::size_t body_bytes_max = 1u << 20;
  std::size_t partial_bytes_max_total = 64u << 20;  // of all requests that have not fully arrived
  std::size_t unsent_bytes_max_total = 256u << 20;  // of all responses that are not taken
  std::uint32_t read_ms_max = 10'000;  // for a whole request, from its first byte; and for the first to begin
  std::uint32_t write_ms_max = 10'000;  // for a whole response
  std::uint32_t idle_ms_max = 30'000;   // between requests
  std::uint32_t act_ms_max = 15'000;    // for an operator's act to take effect
  std::uint32_t answer_ms_max = 5'000;  // for the loop to answer, beyond what the request asks to wait
  // Passes operators' calls on to the member that they name. Null: they are refused. It outlives the loop's thread.
  Sender* to_members = nullptr;
  // Called on the server's thread with each act of an operator and its result, for the log.
  std::function<void(const std::string&)> on_operator_act = [](const std::string&) {};
  // Called now and then while connections are refused.
  std::function<void(const std::string&)> log = [](const std::string&) {};
  // The figures of the whole process, for /metrics. Called on the server's thread.
  std::function<std::vector<services::Metric>()> process_metrics = [] {
    return std::vector<services::Metric>();
  };
};

class Server {
 public:
  // The loop must outlive the server.
  Server(Options options, services::Loop& loop);
  // Stops.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Starts to listen. Returns the port; or why it cannot, and what to do about it.
  [[nodiscard]] Result<std::uint16_t, std::string> start();
  // Accepts nothing more, tells the clients that wait, and closes all connections.
  void stop();

 private:
  class Running;
  const Options options_;
  services::Loop& loop_;
  std::unique_ptr<Running> running_;
};

}  // namespace vow::http
