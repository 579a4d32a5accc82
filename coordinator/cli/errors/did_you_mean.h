// The word that somebody probably meant.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vow::cli {

// The candidate that the fewest edits make of `word`; the first of several. Empty if there is no candidate.
[[nodiscard]] std::string nearest(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace vow::cli
