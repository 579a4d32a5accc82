#include "testkit/faults.h"

#include <utility>

namespace vow::testing {

void Faults::add(std::variant<Crash, NetworkFault> fault, const fault_filter& filter) {
  const std::lock_guard lock(mutex_);
  pending_.push_back({fault, filter});
}

std::size_t Faults::pending() const {
  const std::lock_guard lock(mutex_);
  return pending_.size();
}

template <class Predicate>
std::optional<Faults::PendingFault> Faults::take(const std::string& process, const std::string& resource,
                                                 Predicate matches) {
  const std::lock_guard lock(mutex_);
  auto due = pending_.end();
  for (auto it = pending_.begin(); it != pending_.end(); ++it) {
    const bool matches_process = it->filter.process.empty() || it->filter.process == process;
    const bool matches_resource = it->filter.resource.empty() || it->filter.resource == resource;
    if (!matches_process || !matches_resource || !matches(it->fault)) continue;
    if (it->filter.nth > 1) {
      --it->filter.nth;
    } else if (due == pending_.end()) {
      due = it;
    }
  }

  if (due == pending_.end()) return std::nullopt;
  PendingFault triggered = std::move(*due);
  pending_.erase(due);
  return triggered;
}

bool Faults::trigger(const std::string& process, step at, sdk::Edge edge, const std::string& resource) {
  const auto matches = [&](const auto& fault) {
    const Crash* crash = std::get_if<Crash>(&fault);
    return crash != nullptr && crash->at == at && crash->edge == edge;
  };
  return take(process, resource, matches).has_value();
}

std::optional<NetworkEffect> Faults::trigger(const std::string& process, request type) {
  const auto due = take(process, {}, [&](const auto& fault) {
    const NetworkFault* network_fault = std::get_if<NetworkFault>(&fault);
    return network_fault != nullptr && network_fault->type == type;
  });
  if (!due) return std::nullopt;
  return std::get<NetworkFault>(due->fault).effect;
}

}  // namespace vow::testing
