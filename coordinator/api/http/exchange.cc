#include "coordinator/api/http/exchange.h"

#include <utility>

#include "common/base/fair_share.h"

namespace vow::http {

void Exchange::execute_locally(services::Coordinator& coordinator) {
  if (!call->method.is_expensive) {
    call->execute(coordinator, done);
  } else if (const auto queue = expensive_calls.lock()) {
    queue->add(coordinator, shared_from_this());
  }
}

void ExpensiveCalls::add(services::Coordinator& coordinator, std::shared_ptr<Exchange> exchange) {
  const std::string client = exchange->call->context.client();
  queue_.push(client, std::move(exchange));
  if (!previous_) resume(coordinator);
}

void ExpensiveCalls::resume(services::Coordinator& coordinator) {
  if (previous_ && !previous_->stop_requested()) return;
  previous_.reset();

  while (!queue_.empty()) {
    const std::shared_ptr<Exchange> next = queue_.pop();
    if (next->ended.stop_requested()) continue;

    previous_ = next->ended.get_token();
    next->call->execute(coordinator, next->done);
    return;
  }
}

bool has_connection_for(const api::Call& call, std::size_t used, std::size_t max) {
  const bool waits = call.wait.count() > 0 && !call.context.cancellation.stop_requested();
  std::size_t kept_for_others = max / 8;
  if (waits) {
    kept_for_others = max / 4;
  } else if (call.method.is_reserved) {
    kept_for_others = max / 16;
  }

  const services::PrincipalUsage* const usage = call.context.caller->usage.get();
  return is_within_share(usage ? usage->http_calls.load() : 0, used, max - kept_for_others);
}

}  // namespace vow::http
