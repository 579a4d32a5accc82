// Moving averages of the number of transactions that wait for each database row. Derived from the reports for
// deadlock detection, so participants do no extra work.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "thrift/gen/client/client_types.h"

namespace vow::services {

class HotRows {
 public:
  static constexpr std::uint64_t sample_interval_ms = 250;
  void sample(const std::vector<const wire::LockWait*>& waits);
  // Returns the most contended rows first.
  [[nodiscard]] std::vector<wire::HotRow> top() const;

 private:
  static constexpr double weight = 0.1;  // weight of the latest sample
  static constexpr std::size_t max_tracked = 1'000;
  static constexpr std::size_t max_listed = 20;

  std::map<std::pair<std::string, std::string>, double> waiting_;  // by resource and row
};

}  // namespace vow::services
