// What a node knows of the members' wall clocks, and which time it takes for the true one. One machine's
// clock may be years off, and the times that a leader writes into the log stay there.
//
// Members tell each other their clocks now and then. If the clocks of most voters agree with each other,
// their time is the true one, whatever this node's own clock shows. If no majority agrees, or too few clocks
// are known, the node uses its own clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "coordinator/common/base/clock_reading.h"
#include "coordinator/common/base/ids.h"

namespace vow::node {

class MemberClocks {
 public:
  // Clocks agree if they are no further apart than this. A smaller difference is harmless, because
  // transactions are timed by the clock of one leader.
  static constexpr std::int64_t apart_ms_max = 60'000;

  explicit MemberClocks(NodeId self) : self_(self), origins_{{self, 0}} {}

  // This node's own clocks, as read just now.
  void now(const Moment& now);
  // What a member's wall clock shows about now.
  void heard(NodeId member, std::uint64_t wall_ms);

  // Whether enough clocks are known to tell the true time.
  [[nodiscard]] bool knows_most(const std::set<NodeId>& voters) const;
  // Whether the clocks of most voters agree. If not, the node has only its own clock, which may be wrong.
  [[nodiscard]] bool most_agree(const std::set<NodeId>& voters) const { return agreed(voters).has_value(); }
  // The true time.
  [[nodiscard]] std::uint64_t wall_ms(const std::set<NodeId>& voters) const;
  // How far the member's clock is ahead of the true time; nothing if it agrees or is not known.
  [[nodiscard]] std::optional<std::int64_t> astray_ms(NodeId member, const std::set<NodeId>& voters) const;
  [[nodiscard]] const Moment& own() const { return now_; }

 private:
  // What a wall clock showed when this machine's monotonic clock was at zero: it only changes when a clock
  // jumps.
  using Origin = std::int64_t;

  [[nodiscard]] static bool agree(Origin a, Origin b);
  [[nodiscard]] std::optional<Origin> agreed(const std::set<NodeId>& voters) const;
  [[nodiscard]] Origin truth(const std::set<NodeId>& voters) const;

  NodeId self_;
  Moment now_;
  std::map<NodeId, Origin> origins_;  // including this node's own
};

}  // namespace vow::node
