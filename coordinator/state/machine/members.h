// The advertised addresses of the cluster's members, the declared members, and the removed ones.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "common/base/ids.h"

namespace vow::machine {

inline constexpr std::size_t max_member_name_bytes = 128;

// An unknown address is empty.
struct MemberAddresses {
  std::string peer;
  std::string client;
  std::string http;
  std::string name{};  // node.name in the member's configuration, for display
  std::string seata{};
  std::string seata_metadata{};
  bool operator==(const MemberAddresses&) const = default;
};

using Members = std::map<NodeId, MemberAddresses>;

// The peer addresses that should be members. As a command, it replaces the previous lists.
struct DeclareMembers {
  std::vector<std::string> voters{};
  std::vector<std::string> standbys{};

  [[nodiscard]] bool has_voter(const std::string& address) const {
    return std::ranges::count(voters, address) > 0;
  }
  [[nodiscard]] bool has_standby(const std::string& address) const {
    return std::ranges::count(standbys, address) > 0;
  }
  [[nodiscard]] bool contains(const std::string& address) const {
    return has_voter(address) || has_standby(address);
  }
  bool operator==(const DeclareMembers&) const = default;
};

// The replicated input of membership changes (coordinator/service/membership).
struct Roster {
  static constexpr std::size_t max_removed = 256;

  DeclareMembers declared{};      // without voters, the leader changes no member
  std::vector<NodeId> removed{};  // the most recent ones, oldest first

  [[nodiscard]] bool is_removed(NodeId node) const { return std::ranges::count(removed, node) > 0; }
  bool operator==(const Roster&) const = default;
};

}  // namespace vow::machine
