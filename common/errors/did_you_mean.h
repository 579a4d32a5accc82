// Suggestions for misspelled names.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/strings.h"

namespace vow {

// Returns the first candidate with the smallest edit distance to `word`, or an empty string if there are no
// candidates.
[[nodiscard]] inline std::string nearest(std::string_view word, const std::vector<std::string>& candidates) {
  const auto distance = [word](const std::string& candidate) { return edit_distance(word, candidate); };
  return candidates.empty() ? std::string() : std::ranges::min(candidates, {}, distance);
}

}  // namespace vow
