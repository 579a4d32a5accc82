// Coverage of rare events ("sometimes" assertions). A simulator whose faults no longer reach a code path
// passes without testing it, so a large enough batch of seeds fails if one of these events never occurred.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace vow::sim {

enum class Rare : std::uint16_t {
#define VOW_RARE(name, description) name,
#include "tests/sim/sometimes.def"
#undef VOW_RARE
};

inline constexpr const char* rare_descriptions[] = {
#define VOW_RARE(name, description) description,
#include "tests/sim/sometimes.def"
#undef VOW_RARE
};
inline constexpr std::size_t rare_count = sizeof rare_descriptions / sizeof rare_descriptions[0];

class Sometimes {
 public:
  using Counts = std::array<std::uint64_t, rare_count>;

  void record(Rare rare) { ++counts_[static_cast<std::size_t>(rare)]; }
  void add(const Counts& counts) {
    for (std::size_t i = 0; i < rare_count; ++i) counts_[i] += counts[i];
  }
  [[nodiscard]] const Counts& counts() const { return counts_; }
  [[nodiscard]] std::uint64_t count(Rare rare) const { return counts_[static_cast<std::size_t>(rare)]; }
  // Returns the descriptions of the events that never occurred.
  [[nodiscard]] std::vector<std::string> uncovered() const {
    std::vector<std::string> descriptions;
    for (std::size_t i = 0; i < rare_count; ++i)
      if (counts_[i] == 0) descriptions.emplace_back(rare_descriptions[i]);
    return descriptions;
  }

 private:
  Counts counts_{};
};

}  // namespace vow::sim
