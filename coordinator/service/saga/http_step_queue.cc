#include "coordinator/service/saga/http_step_queue.h"

#include <algorithm>

#include "common/base/fair_share.h"

namespace vow::services {
namespace {

// These bound the work for one response, however many requests wait. A later response continues with the
// destinations and sagas that were not examined.
constexpr std::size_t max_blocked_destinations = 4;
constexpr std::size_t max_blocked_sagas = 4;  // of each principal

std::string without_port(const std::string& destination) {
  return destination.ends_with(']') ? destination : destination.substr(0, destination.rfind(':'));
}

}  // namespace

void HttpStepQueue::start(Request request) {
  cancel(request.attempt);
  if (is_admitted(request)) {
    send(request);
    return;
  }

  const sagas::Attempt attempt = request.attempt;
  destinations_[request.destination][request.principal][attempt.saga].insert(attempt.task);
  waiting_.emplace(std::pair(attempt.saga, attempt.task), std::move(request));
}

bool HttpStepQueue::cancel(const sagas::Attempt& attempt) {
  const auto removed = waiting_.extract({attempt.saga, attempt.task});
  if (!removed) return false;

  const Request& request = removed.mapped();
  Principals& principals = destinations_[request.destination];
  Sagas& waiting = principals[request.principal];
  std::set<sagas::Task>& tasks = waiting[attempt.saga];

  tasks.erase(attempt.task);
  if (tasks.empty()) waiting.erase(attempt.saga);
  if (waiting.empty()) principals.erase(request.principal);
  if (principals.empty()) destinations_.erase(request.destination);
  return true;
}

void HttpStepQueue::finish(const Request& request) {
  count(request, -1);

  // Destinations take turns at the overall limit. Every request is admitted while none is in flight, so a
  // destination that stays blocked implies another response, and with it another turn.
  std::size_t blocked = 0;
  while (blocked < std::min(destinations_.size(), max_blocked_destinations)) {
    const std::string destination = destinations_.next().first;
    if (resume(destination)) ++blocked;
  }

  resume(request.destination);
}

bool HttpStepQueue::is_admitted(const Request& request) const {
  const std::string& destination = request.destination;
  const sagas::SagaId& saga = request.attempt.saga;
  const std::size_t at_destination = by_destination_.of(destination);

  // The saga cannot use the requests of the wider levels, so they are counted again.
  const std::size_t used_here =
      at_destination + by_destination_and_principal_.of({destination, request.principal});
  const std::size_t used_overall = in_flight_ + by_principal_.of(request.principal) + at_destination +
                                   by_host_name_.of(without_port(destination));

  return is_within_share(by_destination_and_saga_.of({destination, saga}), used_here,
                         request.max_in_flight) &&
         is_within_share(by_saga_.of(saga), used_overall, max_in_flight_);
}

void HttpStepQueue::count(const Request& request, int change) {
  in_flight_ += static_cast<std::size_t>(change);
  by_destination_.add(request.destination, change);
  by_host_name_.add(without_port(request.destination), change);
  by_saga_.add(request.attempt.saga, change);
  by_destination_and_saga_.add({request.destination, request.attempt.saga}, change);

  if (request.principal.empty()) return;
  by_principal_.add(request.principal, change);
  by_destination_and_principal_.add({request.destination, request.principal}, change);
}

void HttpStepQueue::send(const Request& request) {
  if (send_(request)) count(request, +1);
}

bool HttpStepQueue::resume(const std::string& destination) {
  while (destinations_.find(destination) != nullptr) {
    const Request* const next = next_admitted(destinations_[destination]);
    if (next == nullptr) return true;

    const Request request = *next;  // a copy, because cancel() destroys the entry
    cancel(request.attempt);
    send(request);
  }
  return false;
}

const HttpStepQueue::Request* HttpStepQueue::next_admitted(Principals& principals) {
  for (std::size_t i = 0; i < principals.size(); ++i) {
    if (const Request* const request = next_admitted(principals.next().second)) return request;
  }
  return nullptr;
}

const HttpStepQueue::Request* HttpStepQueue::next_admitted(Sagas& waiting) {
  for (std::size_t i = 0; i < std::min(waiting.size(), max_blocked_sagas); ++i) {
    const auto& [saga, tasks] = waiting.front();
    const Request& request = waiting_.at({saga, *tasks.begin()});
    const bool may_send = is_admitted(request);

    // A saga that holds nothing is blocked by a wider level, like all that follow it. It keeps its turn.
    if (!may_send && by_saga_.of(saga) == 0) return nullptr;

    waiting.next();
    if (may_send) return &request;
  }
  return nullptr;
}

}  // namespace vow::services
