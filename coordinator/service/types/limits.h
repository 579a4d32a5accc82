// How near a leader is to the limits at which it refuses everyone, and when people should hear of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace vow::services {

struct Limit {
  enum class Standing : std::uint8_t { far, near, reached };

  std::string_view setting;  // of the configuration
  std::size_t used = 0;
  std::size_t max = 1;

  [[nodiscard]] Standing standing() const {
    if (used >= max) return Standing::reached;
    return used >= max - max / 5 ? Standing::near : Standing::far;
  }
  [[nodiscard]] double share() const { return static_cast<double>(used) / static_cast<double>(max); }
};

// One sentence on the limit, for people.
[[nodiscard]] std::string words_of(const Limit& limit);

class LimitWatch {
 public:
  // Returns what is new: limits that have come near or are reached. A limit that comes and goes is reported
  // once, until it has been away for a minute.
  [[nodiscard]] std::vector<std::string> look(const std::vector<Limit>& limits, std::uint64_t now_ms);

 private:
  struct Notice {
    Limit::Standing standing = Limit::Standing::far;
    std::uint64_t since_ms = 0;  // when this was last true
  };
  std::map<std::string_view, Notice> notices_;
};

}  // namespace vow::services
