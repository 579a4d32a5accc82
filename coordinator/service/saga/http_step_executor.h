// Executes saga steps as HTTP requests. HttpStepQueue decides when each request is sent.
#pragma once

#include <list>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/saga/http_step_queue.h"
#include "coordinator/service/saga/step_executor.h"
#include "coordinator/service/types/http_step_client.h"

namespace vow::services {

struct HttpStepOptions {
  HttpStepClient* client = nullptr;  // null: HTTP steps fail
  std::size_t max_requests_per_host = 0;
};

class HttpStepExecutor final : public StepExecutor {
 public:
  HttpStepExecutor(LeaderContext& leader, HttpStepOptions options, OnResult on_result);

  void start(const sagas::Attempt& attempt, const sagas::Step& step) override;
  bool cancel(const sagas::Attempt& attempt) override { return queue_.cancel(attempt); }

 private:
  // Returns false if the request cannot be built, which is then the result of the attempt.
  bool send(const HttpStepQueue::Request& admitted);
  void on_response(const HttpStepQueue::Request& request, const StepResponse& response);

  LeaderContext& leader_;
  const HttpStepOptions options_;
  HttpStepQueue queue_;
  // For the requests in flight. Their callbacks cannot hold a charge, because another thread may destroy
  // them.
  std::list<Charge> charges_;
};

}  // namespace vow::services
