// Executes saga steps as HTTP requests, with a limit on the concurrent requests to each host.
#pragma once

#include <deque>
#include <map>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/saga/http_step_client.h"
#include "coordinator/service/saga/step_executor.h"

namespace vow::services {

struct HttpStepOptions {
  HttpStepClient* client = nullptr;  // null: HTTP steps fail
  std::size_t max_requests_per_host = 0;
};

class HttpStepExecutor final : public StepExecutor {
 public:
  HttpStepExecutor(const LeaderContext& leader, HttpStepOptions options, OnResult on_result)
      : StepExecutor(std::move(on_result)), leader_(leader), options_(options) {}

  void start(const sagas::Attempt& attempt, const sagas::Step& step) override;
  bool cancel(const sagas::Attempt& attempt) override {
    return waiting_.erase({attempt.saga, attempt.task}) > 0;
  }

 private:
  struct Host {
    std::size_t in_flight = 0;
    std::deque<sagas::Attempt> waiting;  // includes cancelled attempts, which are missing from waiting_
  };

  void send_queued(const std::string& host);
  void send(const sagas::Attempt& attempt, const std::string& host);

  const LeaderContext& leader_;
  const HttpStepOptions options_;
  std::map<std::string, Host> hosts_;
  std::map<std::pair<sagas::SagaId, sagas::Task>, std::uint32_t> waiting_;  // the queued attempt of each task
};

}  // namespace vow::services
