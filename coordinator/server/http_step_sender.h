// Sends the steps of sagas by HTTP: thousands at a time, on one thread of its own.
//
// Requests go to hosts on a list alone, since whoever may begin a saga could else make the coordinator call anybody. Redirects
// are not followed.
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
    std::vector<std::string> hosts;  // "flights", or "flights:8080" for this port alone
    std::chrono::milliseconds timeout{30'000};
  };

  // Answers on `loop`.
  StepRequests(Options options, services::Loop& loop);
  void call(services::StepRequest request, std::function<void(sagas::Answer)> done) override;

 private:
  [[nodiscard]] std::string refusal(const std::string& host, const std::string& with_port) const;

  const Options options_;
  http::Sender sender_;
};

}  // namespace vow::server
