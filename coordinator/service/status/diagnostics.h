// What needs attention in a cell, each with what to do about it. docs/operations.md, "Reading the console", lists them.
#pragma once

#include <vector>

#include "coordinator/service/status/status_service.h"

namespace vow::services {

// What a leader has seen over the last seconds.
struct Trends {
  static constexpr std::uint64_t lag_ms = 2'000;
  static constexpr std::uint64_t samples_ms = 10'000;
  Index committed_before;  // lag_ms ago
  std::vector<wire::HotRow> hot_rows;
  std::vector<wire::Sample> samples;
};

// Nobody reads more.
inline constexpr std::size_t findings_max = 20;

// The critical ones first. If there are more than findings_max, some may be left out.
[[nodiscard]] std::vector<wire::Finding> findings_of(const StatusService& status, const Trends& trends);

}  // namespace vow::services
