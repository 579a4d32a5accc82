// The text format of Prometheus.
#pragma once

#include <string>
#include <vector>

#include "common/types/metric.h"

namespace vow::http {

// Returns the body of a response to /metrics.
[[nodiscard]] std::string metrics_text(const std::vector<Metric>& metrics);

}  // namespace vow::http
