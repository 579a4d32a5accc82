#include "coordinator/cli/errors/did_you_mean.h"

#include <algorithm>

#include "coordinator/common/base/strings.h"

namespace vow::cli {

std::string nearest(std::string_view word, const std::vector<std::string>& candidates) {
  const auto best =
      std::min_element(candidates.begin(), candidates.end(), [&](const auto& left, const auto& right) {
        return edit_distance(word, left) < edit_distance(word, right);
      });
  return best == candidates.end() ? std::string() : *best;
}

}  // namespace vow::cli
