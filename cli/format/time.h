// Wall-clock times for display.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "common/base/units.h"

namespace vow::cli {

// Returns the Unix time of this machine.
[[nodiscard]] inline std::int64_t now_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

// Formats a past time as "2h 5m ago".
[[nodiscard]] inline std::string ago(std::int64_t at_ms, std::int64_t now = now_ms()) {
  return humanize_duration(std::max<std::int64_t>(now - at_ms, 0)) + " ago";
}

}  // namespace vow::cli
