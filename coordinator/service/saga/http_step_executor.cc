#include "coordinator/service/saga/http_step_executor.h"

#include <fmt/format.h>

#include "coordinator/service/saga/http_response.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/quota.h"

namespace vow::services {
namespace {

std::string without_port(const std::string& host) {
  return host.ends_with(']') ? host : host.substr(0, host.rfind(':'));
}

std::string to_header_value(std::string_view text) {
  std::string encoded;
  for (const char c : text.substr(0, sagas::StepScheduler::max_message_bytes)) {
    const auto byte = static_cast<unsigned char>(c);
    encoded += byte < ' ' || byte > '~' || c == '%' ? fmt::format("%{:02X}", byte) : std::string(1, c);
  }
  return encoded;
}

// Every attempt with one key has the same URL and body, because a service may reject a key that comes with others.
Result<StepRequest, std::string> build_step_request(const sagas::Saga& saga, const sagas::Attempt& attempt) {
  const bool is_compensation = attempt.task.compensation;
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::string id = to_string(attempt.saga);
  auto resolved =
      sagas::resolve_request(saga, attempt.task, {id, sagas::idempotency_key(attempt, step, false)});
  if (!resolved) return Failure{resolved.error()};
  StepRequest request{.call = std::move(resolved->call),
                      .headers = {{"idempotency-key", sagas::idempotency_key(attempt, step, is_compensation)},
                                  {"vow-saga", id},
                                  {"vow-step", step.name},
                                  {"vow-attempt", std::to_string(attempt.number)}},
                      .body = std::move(resolved->body),
                      .timeout_ms = step.http_options(is_compensation).timeout_ms};
  bool needs_type = !request.body.empty();
  bool needs_trace = !saga.definition().traceparent.empty();
  for (sagas::Header& header : resolved->headers) {
    if (header.name == "content-type") needs_type = false;
    if (header.name == "traceparent") needs_trace = false;
    request.headers.emplace_back(std::move(header.name), std::move(header.value));
  }
  if (needs_type) request.headers.emplace_back("content-type", "application/json");
  if (needs_trace) request.headers.emplace_back("traceparent", saga.definition().traceparent);
  if (is_compensation && saga.abort_reason())
    request.headers.emplace_back("vow-abort-reason", to_header_value(saga.abort_reason()->message));
  if (is_compensation && saga.steps()[attempt.task.step].manual)
    request.headers.emplace_back("vow-manual", "true");
  return request;
}

}  // namespace

void HttpStepExecutor::start(const sagas::Attempt& attempt, const sagas::Step& step) {
  if (options_.client == nullptr)
    return on_result_(attempt,
                      {sagas::AttemptResult::Kind::error, "HTTP steps are not enabled on this coordinator"});
  const std::string_view call = step.call_of(attempt.task.compensation);
  const bool is_named = call.substr(call.find(' ') + 1).starts_with(sagas::service_scheme);
  const std::string host = std::string(sagas::service_name(call)) + (is_named ? "/" : "");
  hosts_[host].max_in_flight =
      options_.client->max_requests_for(call).value_or(options_.max_requests_per_host);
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
  return host.in_flight < host.max_in_flight && used + in_flight_ < options_.client->max_requests();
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
  auto request = build_step_request(*leader_.machine.sagas().find(attempt.saga), attempt);
  if (!request) return on_result_(attempt, {sagas::AttemptResult::Kind::unresolved, request.error()});
  ++hosts_[host].in_flight;
  ++in_flight_;
  ++in_flight_by_host_name_[without_port(host)];
  const std::size_t bytes = request->call.size() + request->body.size();
  leader_.in_flight_bytes += bytes;
  options_.client->call(*std::move(request), [this, alive = leader_.lifetime(), attempt, host,
                                              bytes](const StepResponse& response) {
    if (alive.expired()) return;
    leader_.in_flight_bytes -= bytes;
    if (const sagas::Saga* const saga = leader_.machine.sagas().find(attempt.saga)) {
      const sagas::Step& step = saga->definition().steps[attempt.task.step];
      on_result_(attempt, classify_response(step, attempt.task.compensation, response));
    }
    on_response(host);
  });
}

}  // namespace vow::services
