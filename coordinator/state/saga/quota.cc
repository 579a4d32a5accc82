#include "coordinator/state/saga/quota.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/fair_share.h"

namespace vow::sagas {
namespace {

// Scanning this many takes about a millisecond.
constexpr std::size_t sagas_per_scan = 4'096;
constexpr std::size_t steps_per_scan = 16'384;
// A scan starts when this fraction of the table has changed, or after this many calls if less has.
constexpr std::size_t stale_divisor = 64;
constexpr std::size_t max_idle_calls = 1'000;
const std::map<std::string, std::size_t, std::less<>> no_services;

// Returns whether only a timer or a signal can advance the saga.
bool awaits_timer_or_signal(const Saga& saga) {
  bool is_waiting = false;
  for (std::size_t i = 0; i < saga.steps().size(); ++i) {
    if (!saga.steps()[i].ready || saga.step_state(i) != StepState::waiting) continue;
    if (saga.definition().steps[i].kind == StepKind::call) return false;
    is_waiting = true;
  }
  return is_waiting && saga.state() == State::running;
}

// Returns the memory up to which the exempt sagas of a principal may grow: three quarters of what the other
// principals leave, and enough for the outputs of one set of exempt sagas.
std::size_t exemption_limit(std::size_t own_bytes, std::size_t total_bytes, std::size_t max_bytes) {
  const std::size_t others = total_bytes - std::min(own_bytes, total_bytes);
  return free_capacity(others, max_bytes) / 4 * 3 + Quota::max_exempt_sagas * Saga::max_received_bytes;
}

// Returns the service of the saga's first call, or an empty name if it waits for a timer, a signal or its
// function.
std::string_view awaited_service(const Saga& saga) {
  for (const Task& task : saga.tasks()) {
    const std::string_view service =
        service_name(saga.definition().steps[task.step].call_of(task.compensation));
    if (!service.empty()) return service;
  }
  return {};
}

}  // namespace

std::string_view service_name(std::string_view call) {
  const std::size_t scheme = call.find("://");
  const std::size_t start = scheme == std::string_view::npos ? 0 : scheme + 3;
  return call.substr(start, call.find_first_of("/?#", start) - start);
}

bool Quota::is_scan_due(const SagaTable& table) const {
  const std::uint64_t changed = table.changed_bytes() - seen_changed_bytes_;
  return changed > 0 && (changed >= table.bytes() / stale_divisor || idle_calls_ >= max_idle_calls);
}

void Quota::scan(const SagaTable& table) {
  // Start a new scan only if the table has changed enough.
  if (next_slot_ == 0) {
    ++idle_calls_;
    if (!is_scan_due(table)) return;
    idle_calls_ = 0;
    seen_changed_bytes_ = table.changed_bytes();
  }

  // Measure the next batch of sagas. The batch is limited, so that a large table cannot stall the event loop.
  std::size_t steps = 0;
  for (std::size_t n = 0; n < sagas_per_scan && steps < steps_per_scan && next_slot_ < table.slots(); ++n) {
    const SagaTable::Entry* const running = table.at(next_slot_);
    ++next_slot_;
    if (running == nullptr) continue;
    steps += running->saga.steps().size();

    const std::size_t bytes = running->saga.memory_bytes();
    pending_usage_.clients[{running->id.xid.term, running->id.xid.session}] += bytes;
    PrincipalSagas& principal = pending_usage_.principals[running->saga.definition().principal];
    principal.bytes += bytes;

    const std::string service(awaited_service(running->saga));
    if (service.empty()) continue;
    pending_usage_.services[service] += bytes;
    principal.services[service] += bytes;
  }
  if (next_slot_ < table.slots()) return;

  // Publish the completed scan. A service that rejected no saga during it may raise a warning again.
  next_slot_ = 0;
  usage_ = std::exchange(pending_usage_, {});
  std::erase_if(rejected_, [](const auto& entry) { return !entry.second; });
  for (auto& [service, is_rejected] : rejected_) is_rejected = false;
}

std::size_t Quota::principal_bytes(const std::string& principal) const {
  const auto it = principal.empty() ? usage_.principals.end() : usage_.principals.find(principal);
  return it == usage_.principals.end() ? 0 : it->second.bytes;
}

bool Quota::is_full(const SagaTable& table, const std::string& principal) const {
  return !is_within_share(principal_bytes(principal), table.bytes(), max_bytes_);
}

bool Quota::admit_output(const SagaId& id, std::size_t bytes, const SagaTable& table, Pressure pressure) {
  constexpr std::size_t small_bytes = 32;
  const Saga* const saga = table.find(id);
  if (bytes <= small_bytes || saga == nullptr) return true;
  if (pressure == Pressure::exceeded) return false;

  const std::string& principal = saga->definition().principal;
  const std::size_t own_bytes = principal_bytes(principal);
  const std::size_t free_bytes = free_capacity(table.bytes(), max_bytes_);
  const bool is_short = pressure == Pressure::full || free_bytes == 0 || own_bytes > 3 * free_bytes;
  if (is_short) {
    // A saga that loses its exemption keeps its memory, so the number of exemptions does not bound the bytes.
    if (own_bytes >= exemption_limit(own_bytes, table.bytes(), max_bytes_)) return false;

    // A saga keeps its exemption only while it can finish by itself, and thereby free memory.
    std::set<SagaId>& exempt = exempt_[principal];
    std::erase_if(exempt, [&](const SagaId& other) {
      const Saga* holder = table.find(other);
      if (holder == nullptr) holder = table.find(other.follow_up());  // `on_end` keeps the result
      return holder == nullptr || holder->is_paused() || awaits_timer_or_signal(*holder);
    });
    if (exempt.size() < max_exempt_sagas) exempt.insert(id);
    if (!exempt.contains(id)) return false;
  }

  // The next scan replaces this estimate.
  usage_.principals[principal].bytes += saga->growth_bytes(bytes);
  return true;
}

bool Quota::rejects(const std::vector<Definition>& definitions, const txn::Xid& xid, const SagaTable& table) {
  const auto client = usage_.clients.find({xid.term, xid.session});
  if (client != usage_.clients.end() && !is_within_share(client->second, table.bytes(), max_bytes_))
    return true;

  for (const Definition& entry : definitions) {
    if (is_full(table, entry.principal)) return true;

    const auto principal = usage_.principals.find(entry.principal);
    const auto& services = principal == usage_.principals.end() ? no_services : principal->second.services;
    for (const Step& step : entry.steps) {
      const auto service = services.find(service_name(step.call));
      if (service == services.end()) continue;
      // A service must not use up the share of its principal, which is half of what an anonymous client gets.
      const std::size_t weight = entry.principal.empty() ? 1 : 2;
      if (is_within_weighted_share(service->second * weight, table.bytes(), max_bytes_)) continue;

      const auto [it, is_new] = rejected_.try_emplace(service->first);
      it->second = true;
      if (is_new) {
        warnings_.push_back(fmt::format(
            "sagas waiting for {} use {} of {} bytes (budget.sagas); new sagas that call this service "
            "are rejected until it makes progress",
            service->first, service->second, max_bytes_));
      }
      return true;
    }
  }
  return false;
}

}  // namespace vow::sagas
