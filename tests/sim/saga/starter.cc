#include "tests/sim/saga/starter.h"

#include <iterator>

#include <fmt/format.h>

#include "common/base/check.h"
#include "coordinator/service/node_coordinator.h"
#include "coordinator/state/saga/parser/definition_parser.h"

namespace vow::sim::coordinator {
namespace {

constexpr std::size_t max_unfinished_orders = 3;

// The API layer computes the hashes, so any distinct numbers serve here.
sagas::Digest order_key_hash(const Plan& plan) { return {plan.number + 1, 0, 0, 0}; }

}  // namespace

void Starter::on_start() {
  for (const std::size_t number : unfinished_) follow(effects_.plan_of(number), std::nullopt);
  schedule_next();
}

void Starter::schedule_next() {
  after(jitter(random_, second), [this] {
    if (is_settling_) return;
    if (unfinished_.size() < max_unfinished_orders) begin_order();
    if (!started_.empty() && random_.chance(0.5)) repeat_old_start();
    schedule_next();
  });
}

void Starter::begin_order() {
  const Plan& plan = effects_.add(draw_plan(effects_.plans(), random_));
  unfinished_.insert(plan.number);
  follow(plan, std::nullopt);
  while (random_.chance(0.3)) send_start(plan, false, [](const auto&) {});
  for (std::size_t step = 0; step < plan.steps.size(); ++step) {
    if (plan.steps[step].kind != PlanStep::Kind::wait_for) continue;
    // Signals race with each other and with the timeout, which is near if the earlier steps are fast.
    const Time timeout = plan.steps[step].duration_ms * millisecond;
    Time delay = random_.chance(0.5) ? timeout + random_.below(100 * millisecond) : random_.below(3 * second);
    while (random_.chance(0.65)) {
      after(delay, [this, &plan, step] { send_signal(plan, step, effects_.next_value(), 3); });
      if (random_.chance(0.5)) delay += random_.below(500 * millisecond);
    }
  }
}

void Starter::repeat_old_start() {
  const auto& [number, saga] =
      *std::next(started_.begin(), static_cast<std::ptrdiff_t>(random_.below(started_.size())));
  const Plan& plan = effects_.plan_of(number);
  if (random_.chance(0.3)) return follow(plan, saga);
  send_start(plan, random_.chance(0.2), [](const auto&) {});
}

void Starter::send_start(const Plan& plan, bool has_other_content, StatusHandler done) {
  auto definition = sagas::parse_definition(definition_json(plan));
  VOW_CHECK(definition.ok(), "{} is invalid: {}", definition_json(plan), definition.error().front());
  services::StartSagaRequest request{.definition = *std::move(definition)};
  request.definition.key = sagas::StartKey{.text = fmt::format("order-{}", plan.number),
                                           .key_hash = order_key_hash(plan),
                                           .content_hash = {has_other_content ? 2u : 1u, 0, 0, 0},
                                           .is_generated = plan.has_generated_key};
  request.definition.traceparent = plan_traceparent(plan);
  request.wait_ms = random_.chance(0.5) ? 0 : timeouts_.poll_wait_ms;
  send_request<StatusResult>(
      pick_target(), timeouts_.request + request.wait_ms * millisecond,
      [this, &plan, has_other_content, request](services::NodeCoordinator& node,
                                                const std::function<void(StatusResult)>& reply) {
        const auto check = [this, &plan, &node, has_other_content, reply](const StatusResult& response) {
          effects_.check_start(plan, has_other_content, node.machine().restore_info().is_recovering,
                               response);
          reply(response);
        };
        node.saga_starts().start_saga(request, with_context(wait_context(), check));
      },
      std::move(done));
}

void Starter::follow(const Plan& plan, const std::optional<sagas::SagaId>& saga) {
  const StatusHandler proceed = [this, &plan, saga](const std::optional<StatusResult>& response) {
    std::optional<sagas::SagaId> known = saga;
    bool is_over = false;
    if (response && response->ok()) {
      known = sagas::parse_saga_id(response->value().saga);
      started_[plan.number] = known.value();
      is_over = response->value().state != "running" && response->value().state != "compensating";
    } else if (response) {
      // A full key table rejects new keys for minutes. `unknown` is final only for a saga that has started.
      const services::Code code = response->error().code;
      world_.trace.line("{} follows order {}: {}", name(), plan.number, response->error().message);
      is_over = code == services::Code::overloaded || code == services::Code::conflict ||
                code == services::Code::not_found || (saga && code == services::Code::unknown);
      if (random_.chance(0.3)) known.reset();  // the key finds the saga too
      // A removed node knows no leader, or an outdated one.
      if (code == services::Code::not_ready || (code == services::Code::not_leader && random_.chance(0.5)))
        forget_leader();
    }
    if (is_over) unfinished_.erase(plan.number);
    if (!unfinished_.contains(plan.number)) return;
    after(jitter(random_, timeouts_.backoff), [this, &plan, known] { follow(plan, known); });
  };
  if (!saga) return send_start(plan, false, proceed);
  send_request<StatusResult>(
      presumed_leader(), timeouts_.request + timeouts_.poll_wait_ms * millisecond,
      [this, &plan, id = *saga](services::NodeCoordinator& node,
                                const std::function<void(StatusResult)>& reply) {
        const auto check = [this, &plan, id, reply](const StatusResult& response) {
          effects_.check_await(plan, id, response);
          reply(response);
        };
        node.sagas().await_saga(id, timeouts_.poll_wait_ms, with_context(wait_context(), check));
      },
      proceed);
}

void Starter::send_signal(const Plan& plan, std::size_t step, const std::string& value,
                          std::uint32_t attempts) {
  using SignalReply = Result<wire::SignalResponse, services::Error>;
  services::SignalRequest request{.saga_name = planned_saga,
                                  .key_hash = order_key_hash(plan),
                                  .name = plan_step_name(step),
                                  .body = fmt::format(R"({{"value": {}}})", value)};
  if (started_.contains(plan.number) && random_.chance(0.5)) request.saga = started_.at(plan.number);
  send_request<SignalReply>(
      presumed_leader(), timeouts_.request,
      [this, &plan, step, value, request](services::NodeCoordinator& node,
                                          const std::function<void(SignalReply)>& reply) {
        const auto check = [this, &plan, step, value, reply](const SignalReply& response) {
          if (response) effects_.check_signal(plan, step, value, *response);
          reply(response);
        };
        node.saga_starts().signal_saga(request, with_context(wait_context(), check));
      },
      [this, &plan, step, value, attempts](const std::optional<SignalReply>& response) {
        if ((response && response->ok()) || attempts == 1) return;
        after(jitter(random_, timeouts_.backoff),
              [this, &plan, step, value, attempts] { send_signal(plan, step, value, attempts - 1); });
      });
}

}  // namespace vow::sim::coordinator
