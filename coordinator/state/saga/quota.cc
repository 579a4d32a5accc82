#include "coordinator/state/saga/quota.h"

#include <algorithm>

#include <fmt/format.h>

namespace vow::sagas {
namespace {

// Scanning this many takes about a millisecond.
constexpr std::size_t looked_at_once = 4'096;

}  // namespace

std::string_view service_of(std::string_view call) {
  const std::size_t scheme = call.find("://");
  const std::size_t from = scheme == std::string_view::npos ? 0 : scheme + 3;
  return call.substr(from, call.find_first_of("/?#", from) - from);
}

void Room::look_round(const Sagas& all) {
  for (std::size_t n = 0; n < looked_at_once && next_slot_ < all.slots(); ++n, ++next_slot_) {
    const Sagas::Running* const running = all.at(next_slot_);
    if (running == nullptr) continue;
    const std::size_t bytes = running->saga.bytes();
    counting_.clients[{running->id.xid.term, running->id.xid.session}] += bytes;
    const std::vector<Task> tasks = running->saga.tasks();
    if (tasks.empty()) continue;
    const Step& step = running->saga.definition().steps[tasks.front().step];
    counting_.services[std::string(service_of(step.call))] += bytes;
  }
  if (next_slot_ < all.slots()) return;
  next_slot_ = 0;
  counted_ = std::exchange(counting_, {});
  std::erase_if(refused_, [](const auto& each) { return !each.second; });
  for (auto& [service, is_refused] : refused_) is_refused = false;
}

template <class By>
bool Room::is_used_up(const By& by, const typename By::key_type& whose, const Sagas& all) const {
  const auto at = by.find(whose);
  return at != by.end() && at->second >= bytes_max_ - std::min(all.bytes(), bytes_max_);
}

bool Room::refuses(const std::vector<Definition>& wanted, const txn::Xid& with, const Sagas& all) {
  if (is_full(all) || is_used_up(counted_.clients, Client(with.term, with.session), all)) return true;
  for (const Definition& each : wanted) {
    for (const Step& step : each.steps) {
      const std::string service(service_of(step.call));
      if (!is_used_up(counted_.services, service, all)) continue;
      const auto [at, is_new] = refused_.try_emplace(service);
      at->second = true;
      if (is_new)
        news_.push_back(fmt::format(
            "sagas waiting for {} use {} of {} bytes (sagas.bytes_max); new sagas that call this service "
            "are rejected until it makes progress",
            service, counted_.services.at(service), bytes_max_));
      return true;
    }
  }
  return false;
}

}  // namespace vow::sagas
