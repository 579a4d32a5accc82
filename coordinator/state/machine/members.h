// The advertised addresses of the cluster's members.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "coordinator/common/base/ids.h"

namespace vow::machine {

inline constexpr std::size_t max_member_name_bytes = 128;

// An unknown address is empty.
struct MemberAddresses {
  std::string peer;
  std::string client;
  std::string http;
  std::string name{};  // node.name in the member's configuration, for display
  bool operator==(const MemberAddresses&) const = default;
};

using Members = std::map<NodeId, MemberAddresses>;

}  // namespace vow::machine
