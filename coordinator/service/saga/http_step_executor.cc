#include "coordinator/service/saga/http_step_executor.h"

#include <fmt/format.h>

#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/quota.h"

namespace vow::services {
namespace {

std::string without_port(const std::string& host) {
  return host.ends_with(']') ? host : host.substr(0, host.rfind(':'));
}

}  // namespace

void HttpStepExecutor::start(const sagas::Attempt& attempt, const sagas::Step& step) {
  if (options_.client == nullptr)
    return on_result_(attempt,
                      {sagas::AttemptResult::Kind::error, "HTTP steps are not enabled on this coordinator"});
  const std::string host(sagas::service_name(attempt.task.compensation ? *step.compensation : step.call));
  waiting_[{attempt.saga, attempt.task}] = attempt.number;
  hosts_[host].waiting.push(leader_.machine.sagas().find(attempt.saga)->definition().principal, attempt);
  send_queued(host);
}

// A host's requests count against the free capacity twice, once with those to its other ports. One port
// therefore gets about a third of the capacity, and all ports of a host name together get half.
bool HttpStepExecutor::has_capacity(const std::string& name, const Host& host) const {
  const auto all_ports = in_flight_by_host_name_.find(without_port(name));
  const std::size_t used =
      host.in_flight + (all_ports == in_flight_by_host_name_.end() ? 0 : all_ports->second);
  return host.in_flight < options_.max_requests_per_host &&
         used + in_flight_ < options_.client->max_requests();
}

void HttpStepExecutor::send_queued(const std::string& name) {
  Host& host = hosts_[name];
  while (has_capacity(name, host) && !host.waiting.empty()) {
    const sagas::Attempt next = host.waiting.pop();
    const auto it = waiting_.find({next.saga, next.task});
    if (it == waiting_.end() || it->second != next.number) continue;  // cancelled
    waiting_.erase(it);
    send(next, name);
  }
  if (host.in_flight > 0 || host.is_blocked) return;
  if (host.waiting.empty()) {
    hosts_.erase(name);
  } else {
    host.is_blocked = true;
    blocked_.push_back(name);
  }
}

// Passes the capacity that a response has freed to a blocked host first.
void HttpStepExecutor::on_response(const std::string& host) {
  --hosts_[host].in_flight;
  --in_flight_;
  if (--in_flight_by_host_name_[without_port(host)] == 0) in_flight_by_host_name_.erase(without_port(host));
  while (!blocked_.empty()) {
    const std::string next = std::move(blocked_.front());
    blocked_.pop_front();
    hosts_[next].is_blocked = false;
    send_queued(next);
    if (hosts_.contains(next)) break;  // otherwise all of its attempts were cancelled
  }
  send_queued(host);
}

void HttpStepExecutor::send(const sagas::Attempt& attempt, const std::string& host) {
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  auto input = sagas::resolve_input(saga, attempt.task);
  if (!input) return reject_input(attempt, input.error());
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::string id = to_string(attempt.saga);
  // Retries reuse the key. After a refusal that is not allowed, the key changes, so that the service does not
  // replay the refusal.
  std::string key = fmt::format("{}/{}{}", id, step.name, attempt.task.compensation ? "/undo" : "");
  if (attempt.refusals > 0) key += fmt::format("/{}", attempt.refusals);
  StepRequest request{.call = attempt.task.compensation ? *step.compensation : step.call,
                      .headers = {{"content-type", "application/json"},
                                  {"idempotency-key", std::move(key)},
                                  {"vow-saga", id},
                                  {"vow-step", step.name},
                                  {"vow-attempt", std::to_string(attempt.number)}},
                      .body = *std::move(input)};
  if (attempt.task.compensation && saga.steps()[attempt.task.step].manual)
    request.headers.emplace_back("vow-manual", "true");
  ++hosts_[host].in_flight;
  ++in_flight_;
  ++in_flight_by_host_name_[without_port(host)];
  const std::size_t bytes = request.body.size();
  leader_.in_flight_bytes += bytes;
  options_.client->call(std::move(request), [this, alive = leader_.lifetime(), attempt, host,
                                             bytes](sagas::AttemptResult result) {
    if (alive.expired()) return;
    leader_.in_flight_bytes -= bytes;
    on_result_(attempt, std::move(result));
    on_response(host);
  });
}

}  // namespace vow::services
