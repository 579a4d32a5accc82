#include "coordinator/state/saga/quota.h"

#include <algorithm>

#include <fmt/format.h>

namespace vow::sagas {
namespace {

// Scanning this many takes about a millisecond.
constexpr std::size_t sagas_per_scan = 4'096;

}  // namespace

std::string_view service_name(std::string_view call) {
  const std::size_t scheme = call.find("://");
  const std::size_t start = scheme == std::string_view::npos ? 0 : scheme + 3;
  return call.substr(start, call.find_first_of("/?#", start) - start);
}

void Quota::scan(const SagaTable& table) {
  for (std::size_t n = 0; n < sagas_per_scan && next_slot_ < table.slots(); ++n, ++next_slot_) {
    const SagaTable::Entry* const running = table.at(next_slot_);
    if (running == nullptr) continue;
    const std::size_t bytes = running->saga.bytes();
    pending_usage_.clients[{running->id.xid.term, running->id.xid.session}] += bytes;
    if (const std::string& principal = running->saga.definition().principal; !principal.empty())
      pending_usage_.principals[principal] += bytes;
    const std::vector<Task> tasks = running->saga.tasks();
    if (tasks.empty()) continue;
    const Step& step = running->saga.definition().steps[tasks.front().step];
    pending_usage_.services[std::string(service_name(step.call))] += bytes;
  }
  if (next_slot_ < table.slots()) return;
  next_slot_ = 0;
  usage_ = std::exchange(pending_usage_, {});
  std::erase_if(rejected_, [](const auto& entry) { return !entry.second; });
  for (auto& [service, is_rejected] : rejected_) is_rejected = false;
}

template <class UsageMap>
bool Quota::is_exhausted(const UsageMap& usage, const typename UsageMap::key_type& key,
                         const SagaTable& table) const {
  const auto it = usage.find(key);
  return it != usage.end() && it->second >= max_bytes_ - std::min(table.bytes(), max_bytes_);
}

bool Quota::is_full(const SagaTable& table, const std::string& principal) const {
  return table.bytes() >= max_bytes_ || is_exhausted(usage_.principals, principal, table);
}

bool Quota::rejects(const std::vector<Definition>& definitions, const txn::Xid& xid, const SagaTable& table) {
  if (is_exhausted(usage_.clients, Client(xid.term, xid.session), table)) return true;
  for (const Definition& entry : definitions) {
    if (is_full(table, entry.principal)) return true;
    for (const Step& step : entry.steps) {
      const std::string service(service_name(step.call));
      if (!is_exhausted(usage_.services, service, table)) continue;
      const auto [it, is_new] = rejected_.try_emplace(service);
      it->second = true;
      if (is_new)
        warnings_.push_back(fmt::format(
            "sagas waiting for {} use {} of {} bytes (sagas.max_bytes); new sagas that call this service "
            "are rejected until it makes progress",
            service, usage_.services.at(service), max_bytes_));
      return true;
    }
  }
  return false;
}

}  // namespace vow::sagas
