// Histogram of durations from a millisecond to several seconds.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>

#include "coordinator/service/types/requests.h"

namespace vow::services {

class DurationHistogram {
 public:
  void observe(std::chrono::nanoseconds duration) {
    const std::int64_t ms = std::chrono::ceil<std::chrono::milliseconds>(duration).count();
    const auto bound = std::lower_bound(bounds_ms.begin(), bounds_ms.end(), ms);
    ++counts_[static_cast<std::size_t>(bound - bounds_ms.begin())];
    sum_ += duration;
  }

  // Returns the histogram in seconds, with cumulative counts.
  [[nodiscard]] Metric metric(std::string name, std::string help) const {
    Metric result{std::move(name), std::move(help), Metric::Kind::histogram, {}, sum_.count()};
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < bounds_ms.size(); ++i) {
      count += counts_[i];
      result.buckets.emplace_back(static_cast<double>(bounds_ms[i]) / 1000.0, count);
    }
    result.buckets.emplace_back(std::numeric_limits<double>::infinity(), count + counts_.back());
    return result;
  }

 private:
  static constexpr std::array<std::int64_t, 12> bounds_ms{1,   2,   5,   10,   25,   50,
                                                          100, 250, 500, 1000, 2500, 5000};
  std::array<std::uint64_t, bounds_ms.size() + 1> counts_{};
  std::chrono::duration<double> sum_{};
};

}  // namespace vow::services
