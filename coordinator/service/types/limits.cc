#include "coordinator/service/types/limits.h"

#include <fmt/format.h>

namespace vow::services {

std::string words_of(const Limit& limit) {
  if (limit.standing() == Limit::Standing::reached)
    return fmt::format("limit {} reached: {} in use; further requests are rejected", limit.setting,
                       limit.used);
  return fmt::format("{} of {} in use ({}); requests are rejected at the limit", limit.used, limit.max,
                     limit.setting);
}

std::vector<std::string> LimitWatch::look(const std::vector<Limit>& limits, std::uint64_t now_ms) {
  constexpr std::uint64_t away_ms = 60'000;
  std::vector<std::string> news;
  for (const Limit& limit : limits) {
    Notice& told = notices_[limit.setting];
    const bool is_away = limit.standing() < told.standing;
    if (limit.standing() > told.standing) news.push_back(words_of(limit));
    if (is_away && now_ms < told.since_ms + away_ms) continue;
    told = {limit.standing(), now_ms};
  }
  return news;
}

}  // namespace vow::services
