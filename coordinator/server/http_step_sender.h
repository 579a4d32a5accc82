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

class StepRequests final : public services::StepCaller {
 public:
  struct Options {
    std::vector<std::string> hosts;  // "flights" for any port, or "flights:8080"
    std::chrono::milliseconds timeout{30'000};
  };

  // Callbacks run on `loop`.
  StepRequests(Options options, services::Loop& loop);
  void call(services::StepRequest request, std::function<void(sagas::Answer)> done) override;

 private:
  [[nodiscard]] std::string refusal(const std::string& host, const std::string& with_port) const;

  const Options options_;
  http::Sender sender_;
};

}  // namespace vow::server
