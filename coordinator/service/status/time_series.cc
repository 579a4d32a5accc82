#include "coordinator/service/status/time_series.h"

#include <algorithm>

#include "coordinator/service/types/requests.h"

namespace vow::services {

wire::Sample& TimeSeries::sample_at(std::uint64_t ms) {
  const std::uint64_t second = ms / 1'000;
  if (!by_second_.empty() && by_second_.rbegin()->first == second) return by_second_.rbegin()->second;

  wire::Sample& sample = by_second_[second];
  sample.at_ms = number(second * 1'000);
  return sample;
}

void TimeSeries::record_commit(const txn::Xid& xid, std::uint64_t decided_ms) {
  wire::Sample& sample = sample_at(decided_ms);
  ++sample.commits;
  sample.duration_ms += number(decided_ms - std::min(decided_ms, xid.begin_ms));
}

void TimeSeries::record_leader_stats(std::uint64_t now_ms, std::uint64_t rollbacks, std::uint64_t backlog) {
  wire::Sample& sample = sample_at(now_ms);
  sample.__set_rollbacks(sample.rollbacks + number(rollbacks));
  sample.__set_backlog(std::max(sample.backlog, number(backlog)));
}

void TimeSeries::prune(std::uint64_t now_ms) {
  const std::uint64_t second = now_ms / 1'000;
  by_second_.erase(by_second_.begin(), by_second_.lower_bound(second - std::min(second, retention_s)));
  by_second_.erase(by_second_.upper_bound(second + retention_s), by_second_.end());
}

wire::ListSamplesResponse TimeSeries::between(std::uint64_t since_ms, std::uint64_t now_ms) const {
  const std::uint64_t current_second = now_ms / 1'000;  // still incomplete
  wire::ListSamplesResponse found;
  auto next = by_second_.lower_bound(since_ms / 1'000);
  for (; next != by_second_.end() && next->first < current_second; ++next)
    found.samples.push_back(next->second);
  return found;
}

}  // namespace vow::services
