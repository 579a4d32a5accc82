#include "tests/sim/saga/rest_services.h"

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::sim::coordinator {
namespace {

// The path is /orders/N for a step, /cancellations/N for a compensation, and /outcomes/N for on_end.
RestCall parse_rest_call(const services::StepRequest& request, const EffectChecker& effects) {
  const std::map<std::string, std::string> headers(request.headers.begin(), request.headers.end());
  const std::string_view url = request.call;
  RestCall call{.plan = &effects.plan_of(parse_number(url.substr(url.rfind('/') + 1)).value()),
                .saga = sagas::parse_saga_id(headers.at("vow-saga")).value(),
                .key = headers.at("idempotency-key"),
                .body = request.body,
                .traceparent = headers.contains("traceparent") ? headers.at("traceparent") : ""};
  if (url.find("/outcomes/") != std::string_view::npos) {
    call.kind = RestCall::Kind::on_end;
    call.saga.index = 0;  // the saga that has ended, rather than its follow-up saga
    return call;
  }
  if (url.find("/cancellations/") != std::string_view::npos) call.kind = RestCall::Kind::compensation;
  call.step = parse_number(headers.at("vow-step").substr(1)).value();
  return call;
}

}  // namespace

void RestServices::send(const services::StepRequest& request, const RestSender& sender, Respond done) {
  const RestCall call = parse_rest_call(request, effects_);
  saga_checker_.check_resumed(call.kind == RestCall::Kind::on_end ? call.saga.follow_up() : call.saga);
  effects_.check_request(call, sender);
  const auto waiting = std::make_shared<Respond>(std::move(done));
  const Respond complete = [waiting](services::StepResponse response) {
    if (const Respond callback = std::exchange(*waiting, nullptr)) callback(std::move(response));
  };
  const Time timeout = (request.timeout_ms == 0 ? 500 : request.timeout_ms) * millisecond;
  world_.clock.after(timeout, [complete] { complete({.body = "timed out"}); });
  if (misbehaves(0.03)) return;
  const Respond respond = [this, complete](const services::StepResponse& response) {
    if (misbehaves(0.06)) return world_.record_event(Rare::rest_response_dropped);
    complete(misbehaves(0.06) ? services::StepResponse{.status = 502} : response);
  };
  after_delay(0.05, [this, call, respond] { receive(call, respond); });
}

void RestServices::after_delay(double slow, std::function<void()> action) {
  ++active_;
  const Time delay = jitter(random_, misbehaves(slow) ? second : 15 * millisecond);
  world_.clock.after(delay, [this, action = std::move(action)] {
    --active_;
    action();
  });
}

void RestServices::receive(const RestCall& call, const Respond& respond) {
  if (const auto response = intercept(call)) return respond(*response);
  const auto [stored, is_new] = responses_.try_emplace(call.key);
  if (!is_new) {
    world_.record_event(stored->second ? Rare::rest_response_replayed : Rare::rest_conflict);
    return respond(stored->second.value_or(services::StepResponse{.status = 409}));
  }
  after_delay(0.15, [this, call, respond] {
    const services::StepResponse response = execute(call);
    responses_[call.key] = response;
    respond(response);
  });
}

// Returns the gateway's own response, if any. The service never learns of such a request.
std::optional<services::StepResponse> RestServices::intercept(const RestCall& call) {
  if (misbehaves(0.06)) return services::StepResponse{.status = 503, .retry_after_ms = random_.below(1'000)};
  if (call.kind == RestCall::Kind::on_end && misbehaves(0.1)) return services::StepResponse{.status = 422};
  if (call.kind != RestCall::Kind::step) return std::nullopt;
  const PlanStep& step = call.plan->steps[call.step];
  if (step.rejects_in_body && misbehaves(0.05))
    return services::StepResponse{.status = 200, .body = "<html>"};
  const bool is_trusted = step.repeats || call.step >= call.plan->pivot;
  const bool is_retry = responses_.contains(call.key);
  if (is_trusted || !misbehaves(is_retry ? 0.2 : 0.02)) return std::nullopt;
  if (is_retry) world_.record_event(Rare::rest_retry_rejected);
  return reject(call);
}

services::StepResponse RestServices::execute(const RestCall& call) {
  if (call.kind == RestCall::Kind::on_end) {
    world_.record_event(Rare::rest_on_end_accepted);
    effects_.record_notification(call);
    return {.status = 204};
  }
  const std::pair resource(call.saga, call.step);
  if (call.kind == RestCall::Kind::compensation) {
    if (!call.plan->steps[call.step].repeats) cancelled_.insert(resource);
    effects_.record_compensation(call);
    return {.status = executed_.erase(resource) > 0 ? 204 : 404};
  }
  if (cancelled_.contains(resource)) {
    world_.record_event(Rare::rest_step_overtaken);
    return reject(call);
  }
  if (misbehaves(call.step > call.plan->pivot ? 0.2 : 0.06)) return reject(call);
  const std::string value = effects_.next_value();
  executed_.insert(resource);
  effects_.record_effect(call, value);
  return {.status = 201, .body = fmt::format(R"({{"ok": true, "value": {}}})", value)};
}

services::StepResponse RestServices::reject(const RestCall& call) {
  effects_.record_rejection(call);
  if (call.plan->steps[call.step].rejects_in_body) return {.status = 200, .body = R"({"ok": false})"};
  return {.status = random_.chance(0.5) ? 402 : 422, .body = "sold out"};
}

void NodeHttpClient::call(services::StepRequest request, std::function<void(services::StepResponse)> done) {
  const services::LeaderContext& leader = node_.leader_state()->context();
  rest_.send(request, {leader.node.self(), leader.term, leader.monotonic_ms()},
             [queue = std::weak_ptr<Callbacks>(arrived_),
              done = std::move(done)](const services::StepResponse& response) {
               if (const auto alive = queue.lock()) alive->emplace_back([done, response] { done(response); });
             });
}

void NodeHttpClient::deliver() {
  for (const auto& callback : std::exchange(*arrived_, {})) callback();
}

}  // namespace vow::sim::coordinator
