// Shortens the tests whose run time grows with a number of seeds or messages.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace vow {

// Returns `count` in the test presets of the optimized build, which runs every night, and otherwise a fifth of
// it. Apply it also to the thresholds that grow with the count.
[[nodiscard]] inline std::uint64_t sampled(std::uint64_t count) {
  static const bool is_thorough = std::getenv("VOW_THOROUGH") != nullptr;
  return is_thorough ? count : (count + 4) / 5;
}

}  // namespace vow
