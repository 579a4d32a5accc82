#include "coordinator/service/saga/http_step_executor.h"

#include <fmt/format.h>

#include "coordinator/state/saga/inputs.h"

namespace vow::services {

void HttpStepExecutor::start(const sagas::Attempt& attempt, const sagas::Step& step) {
  if (options_.caller == nullptr)
    return on_result_(attempt, {sagas::Answer::Kind::error, "HTTP steps are not enabled on this coordinator"});
  const std::string host(sagas::service_of(attempt.task.compensates ? *step.compensate : step.call));
  waiting_[{attempt.saga, attempt.task}] = attempt.nth;
  hosts_[host].waiting.push_back(attempt);
  request_next(host);
}

void HttpStepExecutor::request_next(const std::string& name) {
  Host& host = hosts_[name];
  while (host.in_flight < options_.max_requests_per_host && !host.waiting.empty()) {
    const sagas::Attempt next = host.waiting.front();
    host.waiting.pop_front();
    const auto waits = waiting_.find({next.saga, next.task});
    if (waits == waiting_.end() || waits->second != next.nth) continue;  // cancelled
    waiting_.erase(waits);
    request(next, name);
  }
  if (host.in_flight == 0) hosts_.erase(name);
}

void HttpStepExecutor::request(const sagas::Attempt& attempt, const std::string& host) {
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  auto input = sagas::input_of(saga, attempt.task);
  if (!input) return reject_input(attempt, input.error());
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::string id = to_string(attempt.saga);
  // Retries reuse the key. After a refusal that is not allowed, the key changes, so that the service does not
  // replay the refusal.
  std::string key = fmt::format("{}/{}{}", id, step.name, attempt.task.compensates ? "/undo" : "");
  if (attempt.refusals > 0) key += fmt::format("/{}", attempt.refusals);
  StepRequest request{.call = attempt.task.compensates ? *step.compensate : step.call,
                      .headers = {{"content-type", "application/json"},
                                  {"idempotency-key", std::move(key)},
                                  {"vow-saga", id},
                                  {"vow-step", step.name},
                                  {"vow-attempt", std::to_string(attempt.nth)}},
                      .body = *std::move(input)};
  if (attempt.task.compensates && saga.steps()[attempt.task.step].by_hand)
    request.headers.emplace_back("vow-by-hand", "true");
  ++hosts_[host].in_flight;
  options_.caller->call(std::move(request),
                        [this, alive = leader_.lifetime(), attempt, host](sagas::Answer answer) {
                          if (alive.expired()) return;
                          --hosts_[host].in_flight;
                          on_result_(attempt, std::move(answer));
                          request_next(host);
                        });
}

}  // namespace vow::services
