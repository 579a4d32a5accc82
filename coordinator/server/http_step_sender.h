// Sends saga steps over HTTP, thousands concurrently, on a dedicated thread.
//
// Only hosts on an allowlist are called, and redirects are not followed. Otherwise any client that can start
// a saga could make the coordinator send requests to arbitrary hosts.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "coordinator/api/http/client.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/saga/http_step_client.h"

namespace vow::server {

class HttpStepSender final : public services::HttpStepClient {
 public:
  struct Options {
    std::vector<std::string> hosts;  // "flights" for any port, or "flights:8080"
    std::chrono::milliseconds timeout{30'000};
    std::size_t max_connections = 4'096;
  };

  // Callbacks run on `loop`.
  HttpStepSender(Options options, services::Loop& loop);
  void call(services::StepRequest request, std::function<void(sagas::AttemptResult)> done) override;
  [[nodiscard]] std::size_t max_requests() const override { return options_.max_connections; }

 private:
  [[nodiscard]] std::string check_host(const std::string& host, const std::string& host_and_port) const;

  const Options options_;
  http::Client sender_;
};

}  // namespace vow::server
