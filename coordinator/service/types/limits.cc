#include "coordinator/service/types/limits.h"

#include <fmt/format.h>

namespace vow::services {

std::string describe_usage(const Limit& limit) {
  if (limit.level() == Limit::Level::reached)
    return fmt::format("limit {} reached: {} in use; further requests are rejected", limit.setting,
                       limit.used);
  return fmt::format("{} of {} in use ({}); requests are rejected at the limit", limit.used, limit.max,
                     limit.setting);
}

std::vector<std::string> LimitMonitor::check(const std::vector<Limit>& limits, std::uint64_t now_ms) {
  constexpr std::uint64_t cooldown_ms = 60'000;
  std::vector<std::string> warnings;
  for (const Limit& limit : limits) {
    Notice& notice = notices_[limit.setting];
    const bool is_lower = limit.level() < notice.level;
    if (limit.level() > notice.level) warnings.push_back(describe_usage(limit));
    if (is_lower && now_ms < notice.since_ms + cooldown_ms) continue;
    notice = {limit.level(), now_ms};
  }
  return warnings;
}

}  // namespace vow::services
