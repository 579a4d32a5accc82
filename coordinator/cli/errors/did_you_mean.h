// Suggestions for misspelled names.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vow::cli {

// Returns the first candidate with the smallest edit distance to `word`, or an empty string if there are no
// candidates.
[[nodiscard]] std::string nearest(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace vow::cli
