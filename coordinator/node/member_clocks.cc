#include "coordinator/node/member_clocks.h"

#include <algorithm>

namespace vow::node {

bool MemberClocks::agree(Origin a, Origin b) { return std::max(a, b) - std::min(a, b) <= apart_ms_max; }

void MemberClocks::now(const Moment& now) {
  now_ = now;
  heard(self_, now.wall_ms);
}

void MemberClocks::heard(NodeId member, std::uint64_t wall_ms) {
  // Clamp implausible readings (beyond the year 100,000) to prevent overflow.
  constexpr std::uint64_t far_ms = std::uint64_t{1} << 52;
  origins_[member] = static_cast<Origin>(std::min(wall_ms, far_ms)) -
                     static_cast<Origin>(std::min(now_.monotonic_ms, far_ms));
}

bool MemberClocks::knows_most(const std::set<NodeId>& voters) const {
  const auto known =
      std::count_if(voters.begin(), voters.end(), [&](NodeId voter) { return origins_.contains(voter); });
  return 2 * static_cast<std::size_t>(known) > voters.size();
}

std::optional<MemberClocks::Origin> MemberClocks::agreed(const std::set<NodeId>& voters) const {
  for (const NodeId voter : voters) {
    const auto one = origins_.find(voter);
    if (one == origins_.end()) continue;
    const auto agrees = [&](NodeId other) {
      const auto known = origins_.find(other);
      return known != origins_.end() && agree(known->second, one->second);
    };
    const auto count = static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), agrees));
    if (2 * count > voters.size()) return one->second;
  }
  return std::nullopt;
}

MemberClocks::Origin MemberClocks::truth(const std::set<NodeId>& voters) const {
  const Origin own = origins_.at(self_);
  const Origin others = agreed(voters).value_or(own);
  return agree(own, others) ? own : others;
}

std::uint64_t MemberClocks::wall_ms(const std::set<NodeId>& voters) const {
  return static_cast<std::uint64_t>(truth(voters) + static_cast<Origin>(now_.monotonic_ms));
}

std::optional<std::int64_t> MemberClocks::astray_ms(NodeId member, const std::set<NodeId>& voters) const {
  const auto known = origins_.find(member);
  if (known == origins_.end()) return std::nullopt;
  const Origin right = truth(voters);
  if (agree(known->second, right)) return std::nullopt;
  return known->second - right;
}

}  // namespace vow::node
