// The request ids that a lease has used. Ids are sequential, so they form few ranges.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace vow::locks {

struct UsedNumbers {
  // Beyond this limit the lowest gap is marked as used. A request that late is rejected, which is safe.
  static constexpr std::size_t ranges_max = 256;

  struct Range {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  std::vector<Range> ranges;  // ascending and not adjacent

  // Returns false if the id is already in the set.
  bool use(std::uint64_t number) {
    auto at = std::ranges::lower_bound(ranges, number, {}, &Range::last);
    if (at != ranges.end() && at->first <= number) return false;
    Range joined{number, number};
    if (at != ranges.end() && at->first == number + 1) {
      joined.last = at->last;
      at = ranges.erase(at);
    }
    if (at != ranges.begin() && (at - 1)->last + 1 == number) {
      (at - 1)->last = joined.last;
    } else {
      ranges.insert(at, joined);
    }
    if (ranges.size() > ranges_max) {
      ranges[1].first = ranges[0].first;
      ranges.erase(ranges.begin());
    }
    return true;
  }
};

}  // namespace vow::locks
