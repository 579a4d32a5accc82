// The request ids that a lease has used. Ids are sequential, so they form few ranges.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace vow::locks {

struct SequenceSet {
  // Beyond this limit the lowest gap is marked as used. A request that late is rejected, which is safe.
  static constexpr std::size_t max_ranges = 256;

  struct Range {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  std::vector<Range> ranges;  // ascending and not adjacent

  // Returns false if the id is already in the set.
  bool insert(std::uint64_t request_id) {
    auto it = std::ranges::lower_bound(ranges, request_id, {}, &Range::last);
    if (it != ranges.end() && it->first <= request_id) return false;
    Range merged{request_id, request_id};
    if (it != ranges.end() && it->first == request_id + 1) {
      merged.last = it->last;
      it = ranges.erase(it);
    }
    if (it != ranges.begin() && (it - 1)->last + 1 == request_id) {
      (it - 1)->last = merged.last;
    } else {
      ranges.insert(it, merged);
    }
    if (ranges.size() > max_ranges) {
      ranges[1].first = ranges[0].first;
      ranges.erase(ranges.begin());
    }
    return true;
  }
};

}  // namespace vow::locks
