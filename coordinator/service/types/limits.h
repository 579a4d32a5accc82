// Usage of the limits at which a leader rejects requests, and warnings about them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace vow::services {

struct Limit {
  enum class Level : std::uint8_t { normal, near, reached };

  std::string_view setting;  // a configuration setting, or a share of the memory budget such as budget.state
  std::size_t used = 0;
  std::size_t max = 1;

  [[nodiscard]] Level level() const {
    if (used >= max) return Level::reached;
    return used >= max - max / 5 ? Level::near : Level::normal;
  }
  [[nodiscard]] double ratio() const { return static_cast<double>(used) / static_cast<double>(max); }
};

// Returns a human-readable description of the limit's usage.
[[nodiscard]] std::string describe_usage(const Limit& limit);

class LimitMonitor {
 public:
  // Returns warnings for limits that are newly near or reached. A warning is repeated only after usage has
  // stayed lower for a minute.
  [[nodiscard]] std::vector<std::string> check(const std::vector<Limit>& limits, std::uint64_t now_ms);

 private:
  struct Notice {
    Limit::Level level = Limit::Level::normal;
    std::uint64_t since_ms = 0;  // last time usage was at this level
  };
  std::map<std::string_view, Notice> notices_;
};

}  // namespace vow::services
