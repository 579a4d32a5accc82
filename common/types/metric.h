// A sample of a metric, as a node and an agent export it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace vow {

using MetricLabels = std::map<std::string, std::string>;

// A metric sample. The `buckets` of a histogram are upper bounds with cumulative counts.
struct Metric {
  enum class Kind : std::uint8_t { counter, gauge, histogram };
  std::string name;  // vow_..., with the unit as suffix
  std::string help;
  Kind kind = Kind::gauge;
  MetricLabels labels;
  double value = 0;  // the sum, for a histogram
  std::vector<std::pair<double, std::uint64_t>> buckets{};
};

[[nodiscard]] Metric gauge(std::string name, std::string help, auto value, MetricLabels labels = {}) {
  return {std::move(name), std::move(help), Metric::Kind::gauge, std::move(labels),
          static_cast<double>(value)};
}

[[nodiscard]] Metric counter(std::string name, std::string help, auto value, MetricLabels labels = {}) {
  return {std::move(name), std::move(help), Metric::Kind::counter, std::move(labels),
          static_cast<double>(value)};
}

}  // namespace vow
