// Executes saga steps as HTTP requests, with a limit on the concurrent requests to each host or named service. Each
// also gets only a share of the client's capacity, so one that never responds cannot delay the steps for others.
#pragma once

#include <deque>
#include <map>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/saga/step_executor.h"
#include "coordinator/service/types/fair_queue.h"
#include "coordinator/service/types/http_step_client.h"

namespace vow::services {

struct HttpStepOptions {
  HttpStepClient* client = nullptr;  // null: HTTP steps fail
  std::size_t max_requests_per_host = 0;
};

class HttpStepExecutor final : public StepExecutor {
 public:
  HttpStepExecutor(LeaderContext& leader, HttpStepOptions options, OnResult on_result)
      : StepExecutor(std::move(on_result)), leader_(leader), options_(options) {}

  void start(const sagas::Attempt& attempt, const sagas::Step& step) override;
  bool cancel(const sagas::Attempt& attempt) override {
    return waiting_.erase({attempt.saga, attempt.task}) > 0;
  }

 private:
  struct Host {
    std::size_t in_flight = 0;
    std::size_t max_in_flight = 0;
    FairQueue<std::string, sagas::Attempt>
        waiting;              // by principal; includes cancelled attempts, which are missing from waiting_
    bool is_blocked = false;  // listed in blocked_
  };

  [[nodiscard]] bool has_capacity(const std::string& name, const Host& host) const;
  void send_queued(const std::string& name);
  void on_response(const std::string& host);
  void send(const sagas::Attempt& attempt, const std::string& host);

  LeaderContext& leader_;
  const HttpStepOptions options_;
  std::map<std::string, Host> hosts_;  // by host name and port, or by the name of a service and "/"
  std::size_t in_flight_ = 0;
  std::map<std::string, std::size_t> in_flight_by_host_name_;
  // Hosts with waiting attempts and no request in flight whose response would resume them.
  std::deque<std::string> blocked_;
  std::map<std::pair<sagas::SagaId, sagas::Task>, std::uint32_t> waiting_;  // the queued attempt of each task
};

}  // namespace vow::services
