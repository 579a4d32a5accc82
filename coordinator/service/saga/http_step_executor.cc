#include "coordinator/service/saga/http_step_executor.h"

#include <fmt/format.h>

#include "coordinator/service/saga/http_response.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/quota.h"

namespace vow::services {
namespace {

// A named service is unrelated to a host of the same name.
std::string destination_of(std::string_view call) {
  const bool is_named = call.substr(call.find(' ') + 1).starts_with(sagas::service_scheme);
  return std::string(sagas::service_name(call)) + (is_named ? "/" : "");
}

std::string to_header_value(std::string_view text) {
  std::string encoded;
  for (const char c : text.substr(0, sagas::StepScheduler::max_message_bytes)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ' || byte > '~' || c == '%') {
      encoded += fmt::format("%{:02X}", byte);
    } else {
      encoded += c;
    }
  }
  return encoded;
}

// Every attempt with one key has the same URL and body, because a service may reject a key that comes with
// others.
Result<StepRequest, std::string> build_step_request(const sagas::Saga& saga, const sagas::Attempt& attempt) {
  const bool is_compensation = attempt.task.compensation;
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::string id = to_string(attempt.saga);
  auto resolved = sagas::resolve_request(
      saga, attempt.task, {id, sagas::idempotency_key(attempt, step, /*of_compensation=*/false)});
  if (!resolved) return Failure{resolved.error()};

  StepRequest request{.call = std::move(resolved->call),
                      .headers = {{"idempotency-key", sagas::idempotency_key(attempt, step, is_compensation)},
                                  {"vow-saga", id},
                                  {"vow-step", step.name},
                                  {"vow-attempt", std::to_string(attempt.number)}},
                      .body = std::move(resolved->body),
                      .timeout_ms = step.http_options(is_compensation).timeout_ms};

  // The step's own headers take precedence over these two defaults.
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

HttpStepExecutor::HttpStepExecutor(LeaderContext& leader, HttpStepOptions options, OnResult on_result)
    : StepExecutor(std::move(on_result)),
      leader_(leader),
      options_(options),
      queue_(options.client == nullptr ? 0 : options.client->max_requests(),
             std::bind_front(&HttpStepExecutor::send, this)) {}

void HttpStepExecutor::start(const sagas::Attempt& attempt, const sagas::Step& step) {
  if (options_.client == nullptr) {
    on_result_(attempt,
               {sagas::AttemptResult::Kind::error, "HTTP steps are not enabled on this coordinator"});
    return;
  }

  const std::string_view call = step.call_of(attempt.task.compensation);
  const std::size_t limit = options_.client->max_requests_for(call).value_or(options_.max_requests_per_host);
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  queue_.start({.attempt = attempt,
                .principal = saga.definition().principal,
                .destination = destination_of(call),
                .max_in_flight = limit});
}

bool HttpStepExecutor::send(const HttpStepQueue::Request& admitted) {
  const sagas::Attempt& attempt = admitted.attempt;
  auto request = build_step_request(*leader_.machine.sagas().find(attempt.saga), attempt);
  if (!request) {
    on_result_(attempt, {sagas::AttemptResult::Kind::unresolved, request.error()});
    return false;
  }

  const std::size_t bytes = request->call.size() + request->body.size();
  const auto charge = charges_.insert(charges_.end(), leader_.ledger.charge(Limit::state, nullptr, bytes));
  auto done = [this, alive = leader_.lifetime(), admitted, charge](const StepResponse& response) {
    if (alive.expired()) return;
    charges_.erase(charge);
    on_response(admitted, response);
  };
  options_.client->call(*std::move(request), std::move(done));
  return true;
}

void HttpStepExecutor::on_response(const HttpStepQueue::Request& request, const StepResponse& response) {
  const sagas::Attempt& attempt = request.attempt;
  if (const sagas::Saga* const saga = leader_.machine.sagas().find(attempt.saga)) {
    const sagas::Step& step = saga->definition().steps[attempt.task.step];
    on_result_(attempt, classify_response(step, attempt.task.compensation, response));
  }

  queue_.finish(request);
}

}  // namespace vow::services
