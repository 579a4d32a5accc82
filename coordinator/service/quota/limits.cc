#include "coordinator/service/quota/limits.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace vow::services {
namespace {

constexpr std::string_view raise_budget = "retry later, or raise memory.budget";
constexpr std::string_view raise_setting = "retry later, or raise the setting";

constexpr std::array<std::pair<Limit, LimitInfo>, limit_count> limit_table{{
    {Limit::memory, {"memory.budget", "bytes of measured memory", raise_setting}},
    {Limit::state, {"budget.state", "bytes of state", raise_budget}},
    {Limit::sagas, {"budget.sagas", "bytes of running sagas", raise_budget}},
    {Limit::pending_sagas, {"budget.sagas", "bytes of sagas that wait for a decision", raise_budget}},
    {Limit::keys, {"budget.keys", "bytes of idempotency keys", raise_budget}},
    {Limit::labels, {"budget.labels", "bytes of labels", raise_budget}},
    {Limit::registered, {"budget.registered", "bytes of registered transactions", raise_budget}},
    {Limit::committed_bits, {"budget.committed_bits", "bytes of committed bits", raise_budget}},
    {Limit::saga_work,
     {"saga_work", "bytes of scans by saga references", "retry later, or refer to smaller values"}},
    {Limit::proposals,
     {"proposal_bytes", "bytes of records that await replication",
      "retry later, or send fewer large requests at a time"}},
    {Limit::open, {"budget.open", "open transactions", raise_budget}},
    {Limit::undelivered, {"budget.undelivered", "undelivered transactions", raise_budget}},
    {Limit::tombstones, {"budget.tombstones", "abort tombstones", raise_budget}},
    {Limit::backlog,
     {"budget.backlog", "commands for one resource", "retry later, or start more instances of the service"}},
    {Limit::locked_rows, {"budget.registered", "row locks", "retry later, or use smaller transactions"}},
    {Limit::decided_names, {"transactions.max_resources", "resource names in decisions", raise_setting}},
    {Limit::served_names, {"transactions.max_resources", "served resource names", raise_setting}},
    {Limit::sessions, {"sessions.max_sessions", "sessions", raise_setting}},
    {Limit::session_numbers,
     {"session_numbers", "session numbers of this term", "reuse sessions; a new leader resets the numbers"}},
    {Limit::leases, {"locks.max_leases", "leases", raise_setting}},
    {Limit::lock_requests, {"locks.max_requests", "lock requests", raise_setting}},
    {Limit::lease_requests,
     {"lease_requests", "lock requests of one lease", "release locks, or use several leases"}},
    {Limit::lock_waits,
     {"deadlock_reports", "entries for deadlock detection", "lock timeouts will resolve the deadlocks"}},
    {Limit::scan_reports, {"recovery_reports", "recovery reports", "serve fewer resources"}},
    {Limit::holds, {"hold_requests", "requests for holds", "retry later, or take fewer snapshots at a time"}},
}};
static_assert(std::ranges::is_sorted(limit_table, {}, &std::pair<Limit, LimitInfo>::first),
              "the table must list every limit, in the order of the enum");

}  // namespace

const LimitInfo& limit_info(Limit limit) { return limit_table[static_cast<std::size_t>(limit)].second; }

std::string describe_usage(const LimitUsage& usage) {
  if (usage.level() == LimitUsage::Level::reached) {
    return fmt::format("limit {} reached: {} in use; further requests are rejected", usage.setting(),
                       usage.used);
  }
  return fmt::format("{} of {} in use ({}); requests are rejected at the limit", usage.used, usage.max,
                     usage.setting());
}

std::vector<std::string> LimitMonitor::check(const std::vector<LimitUsage>& usages, std::uint64_t now_ms) {
  constexpr std::uint64_t cooldown_ms = 60'000;

  std::vector<std::string> warnings;
  for (const LimitUsage& usage : usages) {
    Notice& notice = notices_[usage.limit];
    if (usage.level() > notice.level) warnings.push_back(describe_usage(usage));

    const bool is_cooling_down = usage.level() < notice.level && now_ms < notice.since_ms + cooldown_ms;
    if (!is_cooling_down) notice = {usage.level(), now_ms};
  }
  return warnings;
}

}  // namespace vow::services
