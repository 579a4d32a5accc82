// Derives the cluster time from the members' wall clocks. One machine's clock may be years off, and the
// timestamps that a leader writes to the log are permanent.
//
// Members exchange clock readings periodically. If the clocks of a majority of voters agree, they define the
// cluster time, regardless of the local clock. Otherwise the node uses its local clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "common/base/clock_reading.h"
#include "common/base/ids.h"

namespace vow::node {

class MemberClocks {
 public:
  // Maximum difference between clocks that agree. Smaller differences do not matter, because transactions are
  // timed by a single leader's clock.
  static constexpr std::int64_t max_skew_ms = 60'000;

  explicit MemberClocks(NodeId self) : self_(self), origins_{{self, 0}} {}

  // Records a current reading of the local clocks.
  void set_local(const ClockTime& now);
  // Records a recent reading of a member's wall clock.
  void observe(NodeId member, std::uint64_t wall_ms);

  // Returns true if the clocks of a majority of voters are known.
  [[nodiscard]] bool knows_majority(const std::set<NodeId>& voters) const;
  // Returns true if a majority of clocks agree. Otherwise the node relies on its own, which may be wrong.
  [[nodiscard]] bool majority_agrees(const std::set<NodeId>& voters) const {
    return majority_origin(voters).has_value();
  }
  // Returns the cluster time.
  [[nodiscard]] std::uint64_t wall_ms(const std::set<NodeId>& voters) const;
  // Returns how far the member's clock is ahead of the cluster time, or nullopt if it agrees or is unknown.
  [[nodiscard]] std::optional<std::int64_t> skew_ms(NodeId member, const std::set<NodeId>& voters) const;
  [[nodiscard]] const ClockTime& local() const { return now_; }

 private:
  // A wall clock's value at local monotonic time zero. It changes only when a clock jumps.
  using Origin = std::int64_t;

  [[nodiscard]] static bool agree(Origin a, Origin b);
  [[nodiscard]] std::optional<Origin> majority_origin(const std::set<NodeId>& voters) const;
  [[nodiscard]] Origin cluster_origin(const std::set<NodeId>& voters) const;

  NodeId self_;
  ClockTime now_;
  std::map<NodeId, Origin> origins_;  // includes this node
};

}  // namespace vow::node
