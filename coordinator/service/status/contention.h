// Where transactions wait for each other's locks in databases, on average over the last seconds. It is made of what
// processes report for the search for deadlocks, so it costs them nothing more.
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
  static constexpr std::uint64_t sample_every_ms = 250;
  void sample(const std::vector<const wire::Wait*>& waits);
  // The hottest first.
  [[nodiscard]] std::vector<wire::HotRow> shown() const;

 private:
  static constexpr double weight = 0.1;  // of the latest sample
  static constexpr std::size_t kept_max = 1'000;
  static constexpr std::size_t shown_max = 20;

  std::map<std::pair<std::string, std::string>, double> waiting_;  // by resource and row
};

}  // namespace vow::services
