#include "coordinator/node/member_clocks.h"

#include <algorithm>

namespace vow::node {

bool MemberClocks::agree(Origin a, Origin b) { return std::max(a, b) - std::min(a, b) <= max_skew_ms; }

void MemberClocks::set_local(const ClockTime& now) {
  now_ = now;
  observe(self_, now.wall_ms);
}

void MemberClocks::observe(NodeId member, std::uint64_t wall_ms) {
  // Clamp implausible readings (beyond the year 100,000) to prevent overflow.
  constexpr std::uint64_t limit_ms = std::uint64_t{1} << 52;
  origins_[member] = static_cast<Origin>(std::min(wall_ms, limit_ms)) -
                     static_cast<Origin>(std::min(now_.monotonic_ms, limit_ms));
}

bool MemberClocks::knows_majority(const std::set<NodeId>& voters) const {
  const auto known =
      std::count_if(voters.begin(), voters.end(), [&](NodeId voter) { return origins_.contains(voter); });
  return 2 * static_cast<std::size_t>(known) > voters.size();
}

std::optional<MemberClocks::Origin> MemberClocks::majority_origin(const std::set<NodeId>& voters) const {
  for (const NodeId voter : voters) {
    const auto candidate = origins_.find(voter);
    if (candidate == origins_.end()) continue;

    const auto agrees = [&](NodeId other) {
      const auto known = origins_.find(other);
      return known != origins_.end() && agree(known->second, candidate->second);
    };
    const auto count = static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), agrees));
    if (2 * count > voters.size()) return candidate->second;
  }
  return std::nullopt;
}

MemberClocks::Origin MemberClocks::cluster_origin(const std::set<NodeId>& voters) const {
  const Origin local_origin = origins_.at(self_);
  const Origin majority = majority_origin(voters).value_or(local_origin);
  return agree(local_origin, majority) ? local_origin : majority;
}

std::uint64_t MemberClocks::wall_ms(const std::set<NodeId>& voters) const {
  return static_cast<std::uint64_t>(cluster_origin(voters) + static_cast<Origin>(now_.monotonic_ms));
}

std::optional<std::int64_t> MemberClocks::skew_ms(NodeId member, const std::set<NodeId>& voters) const {
  const auto known = origins_.find(member);
  if (known == origins_.end()) return std::nullopt;
  const Origin reference = cluster_origin(voters);
  if (agree(known->second, reference)) return std::nullopt;
  return known->second - reference;
}

}  // namespace vow::node
