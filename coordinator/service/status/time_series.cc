#include "coordinator/service/status/time_series.h"

#include <algorithm>

#include "coordinator/service/types/requests.h"

namespace vow::services {

wire::Sample& LastHour::at(std::uint64_t ms) {
  const std::uint64_t second = ms / 1'000;
  if (!by_second_.empty() && by_second_.rbegin()->first == second) return by_second_.rbegin()->second;
  wire::Sample& sample = by_second_[second];
  sample.at_ms = number(second * 1'000);
  return sample;
}

void LastHour::committed(const txn::Decide& decide) {
  wire::Sample& sample = at(decide.stamp_ms);
  const std::int64_t took_ms = number(decide.stamp_ms - std::min(decide.stamp_ms, decide.xid.begin_ms));
  ++sample.commits;
  sample.took_ms += took_ms;
}

void LastHour::led(std::uint64_t now_ms, std::uint64_t rollbacks, std::uint64_t backlog) {
  wire::Sample& sample = at(now_ms);
  sample.__set_rollbacks(sample.rollbacks + number(rollbacks));
  sample.__set_backlog(std::max(sample.backlog, number(backlog)));
}

void LastHour::pass(std::uint64_t now_ms) {
  const std::uint64_t second = now_ms / 1'000;
  by_second_.erase(by_second_.begin(), by_second_.lower_bound(second - std::min(second, seconds)));
  by_second_.erase(by_second_.upper_bound(second + seconds), by_second_.end());
}

wire::Samples LastHour::between(std::uint64_t since_ms, std::uint64_t now_ms) const {
  wire::Samples found;
  for (auto next = by_second_.lower_bound(since_ms / 1'000);
       next != by_second_.end() && next->first < now_ms / 1'000; ++next)
    found.samples.push_back(next->second);
  return found;
}

}  // namespace vow::services
