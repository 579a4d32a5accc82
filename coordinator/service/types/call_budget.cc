#include "coordinator/service/types/call_budget.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/fair_share.h"

namespace vow::services {
namespace {

// Returns the number of quarters of the budget up to which a charge succeeds.
std::size_t budget_quarters(CallBudget::Share share) {
  if (share == CallBudget::Share::waiting) return 2;
  if (share == CallBudget::Share::ordinary) return 3;
  return 4;
}

}  // namespace

bool CallBudget::try_charge(std::size_t method, std::string_view name, std::size_t bytes, Share share,
                            PrincipalUsage* principal) {
  constexpr auto relaxed = std::memory_order_relaxed;
  const std::size_t limit = max_bytes_ / 4 * budget_quarters(share);

  // Charge first and undo on failure, so that concurrent charges see each other. A weight of 1.5 limits a
  // principal to two fifths of the level. The usage includes this charge, so it may reach the limit exactly.
  const std::size_t total = used_bytes_.fetch_add(bytes, relaxed) + bytes;
  const std::size_t own = principal ? principal->pending_bytes.load(relaxed) + bytes : 0;
  if (share != Share::unlimited && !is_within_weighted_share(own + own / 2, total, limit + 1)) {
    used_bytes_.fetch_sub(bytes, relaxed);
    return false;
  }

  if (principal) principal->pending_bytes.fetch_add(bytes, relaxed);
  methods_[method].bytes.fetch_add(bytes, relaxed);
  methods_[method].method.store(name.data(), relaxed);
  return true;
}

void CallBudget::release(std::size_t method, std::size_t bytes, PrincipalUsage* principal) {
  if (principal) principal->pending_bytes.fetch_sub(bytes, std::memory_order_relaxed);
  methods_[method].bytes.fetch_sub(bytes, std::memory_order_relaxed);
  used_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
}

void CallBudget::count_overload(const Caller* caller) {
  // Name the caller as the cause if it holds most of the used memory.
  const std::size_t own = caller && caller->usage ? caller->usage->pending_bytes.load() : 0;
  if (own > used_bytes() / 2) {
    count_overload(setting, fmt::format("{} has reached its quota with pending calls of {} KiB",
                                        caller->principal, own >> 10));
    return;
  }

  // Otherwise name the method whose calls hold the most.
  const MethodUsage& largest = *std::ranges::max_element(
      methods_, {}, [](const MethodUsage& usage) { return usage.bytes.load(std::memory_order_relaxed); });
  const std::size_t bytes = largest.bytes;
  if (bytes == 0) {
    count_overload(setting, fmt::format("a single call needs most of {} KiB", max_bytes_ >> 10));
  } else {
    count_overload(setting, fmt::format("pending `{}` calls hold {} of {} KiB", largest.method.load(),
                                        bytes >> 10, max_bytes_ >> 10));
  }
}

void CallBudget::count_overload(std::string_view limit, std::string cause) {
  cause += fmt::format(" ({})", limit);
  const std::lock_guard lock(mutex_);
  ++overloads_.counts[std::string(limit)];
  ++overloads_.total;
  overloads_.last_cause = std::move(cause);
}

CallBudget::Overloads CallBudget::overloads() const {
  const std::lock_guard lock(mutex_);
  return overloads_;
}

}  // namespace vow::services
