// Cluster membership and quorum calculation.
//
// A configuration takes effect as soon as its entry is in a node's log, committed or not (Raft dissertation,
// section 4.1). A change of voters passes through a joint configuration, which requires a majority of both
// the new and the old voters (section 4.3), so two disjoint majorities never exist.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/base/ids.h"

namespace vow::raft {

// The target of a membership change.
struct Membership {
  std::set<NodeId> voters = {};
  std::set<NodeId> learners = {};  // receive all entries but do not count toward a quorum
  bool operator==(const Membership&) const = default;
};

struct Configuration {
  std::set<NodeId> voters = {};
  std::set<NodeId> voters_outgoing = {};  // in a joint configuration, the voters before the change
  std::set<NodeId> learners = {};
  // The cluster version, which all voters support. Records of a higher version must not be written yet.
  std::uint32_t version = 1;

  [[nodiscard]] bool joint() const { return !voters_outgoing.empty(); }
  [[nodiscard]] bool is_voter(NodeId node) const {
    return voters.contains(node) || voters_outgoing.contains(node);
  }
  [[nodiscard]] bool is_member(NodeId node) const { return is_voter(node) || learners.contains(node); }
  [[nodiscard]] std::set<NodeId> members() const;

  // Returns true if the nodes that satisfy `agrees` form a quorum.
  [[nodiscard]] bool is_quorum(const std::function<bool(NodeId)>& agrees) const;
  // Returns the highest value that a quorum has reached.
  [[nodiscard]] std::uint64_t quorum_value(const std::function<std::uint64_t(NodeId)>& value) const;

  bool operator==(const Configuration&) const = default;
};

// Serializes a configuration for a configuration entry or a snapshot header.
[[nodiscard]] std::string encode(const Configuration& configuration);
[[nodiscard]] std::optional<Configuration> decode_configuration(std::string_view bytes);

// Formats a configuration for traces: "1 2 3" or "1 2 3 outgoing 1 2, learners 4".
[[nodiscard]] std::string describe(const Configuration& configuration);

}  // namespace vow::raft
