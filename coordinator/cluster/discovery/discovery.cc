#include "coordinator/cluster/discovery/discovery.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "coordinator/common/base/bytes.h"
#include "coordinator/common/base/check.h"
#include "coordinator/common/base/checksum.h"

namespace vow::discovery {
namespace {

// Formats a list as "a", "a and b" or "a, b and c".
std::string enumerate(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " and " : ", ";
    text += names[i];
  }
  return text;
}

}  // namespace

CellIdentity identity_of(const std::set<NodeId>& first_members) {
  ByteWriter out;
  out.bytes("vow cell");
  for (const NodeId node : first_members) out.u64(node.value());
  const std::uint64_t drawn = checksum(out.view());
  const auto cell = static_cast<std::uint32_t>(drawn);
  const auto incarnation = static_cast<std::uint32_t>(drawn >> 40);
  return {cell == 0 ? 1 : cell, incarnation == 0 ? 1 : incarnation};
}

Discovery::Discovery(NodeId self, std::uint64_t process, peers::PeerList initial)
    : self_(self), process_(process), initial_(std::move(initial)) {
  VOW_CHECK(!self.is_zero(), "discovery requires a node id");
}

void Discovery::heard(const std::string& address, DiscoveryAnswer answer) {
  VOW_CHECK(initial_.contains(address), "{} is not in cluster.initial", address);
  heard_[address] = std::move(answer);
}

DiscoveryAnswer Discovery::answer() const {
  return {.node = self_, .process = process_, .initial = initial_, .seen = seen(), .formed = {}};
}

DiscoveryStep Discovery::step() const {
  if (initial_.size() <= 1) return BeginCell{.cell = founded()};
  if (const auto joined = join_formed()) return *joined;
  if (const auto why = refusal()) return RefuseCell{*why};

  const std::map<std::string, NodeId> seen_here = seen();
  std::vector<std::string> silent;
  std::vector<std::string> behind;
  bool is_listed = false;
  for (const std::string& address : initial_) {
    const auto found = heard_.find(address);
    if (found == heard_.end()) {
      silent.push_back(address);
    } else if (found->second.node == self_) {
      is_listed = true;
    } else if (found->second.seen != seen_here) {
      behind.push_back(address);
    }
  }
  if (!silent.empty()) return KeepAsking{enumerate(silent) + " to respond"};
  if (!is_listed) {
    return RefuseCell{
        fmt::format("no address in cluster.initial ({}) reaches this node; add the peer address that the "
                    "other members use for it",
                    peers::to_string(initial_))};
  }
  if (!behind.empty()) return KeepAsking{enumerate(behind) + " to reach all other members"};
  return BeginCell{.cell = founded()};
}

// Returns nullopt if no peer has a cluster.
std::optional<DiscoveryStep> Discovery::join_formed() const {
  const std::string* first = nullptr;
  const std::string* without_me = nullptr;
  const FormedCell* mine = nullptr;
  for (const auto& [address, answer] : heard_) {
    if (!answer.formed) continue;
    if (first == nullptr) first = &address;
    if (const auto& other = heard_.at(*first); answer.formed->identity.cell != other.formed->identity.cell) {
      return RefuseCell{fmt::format(
          "{} belongs to cluster {} and {} to cluster {}; remove the members of the wrong cluster from "
          "cluster.initial, or give them empty data directories",
          *first, other.formed->identity.cell, address, answer.formed->identity.cell)};
    }
    if (answer.formed->members.contains(self_)) {
      mine = &*answer.formed;
    } else {
      without_me = &address;
    }
  }
  if (mine != nullptr) {
    std::set<NodeId> ids;
    for (const auto& [node, address] : mine->members) ids.insert(node);
    return BeginCell{*mine, identity_of(ids) == mine->identity};
  }
  if (without_me != nullptr)
    return RefuseCell{formed_without_me(*without_me, *heard_.at(*without_me).formed)};
  return std::nullopt;
}

std::string how_to_add(NodeId node, const std::string& peer) {
  return fmt::format(
      "`vow cluster add {} --peer {} --client HOST:PORT --http HOST:PORT --reason TEXT`, with this node's "
      "addresses,",
      node.value(), peer);
}

std::string Discovery::formed_without_me(const std::string& address, const FormedCell& cell) const {
  std::string mine = "HOST:PORT";
  for (const auto& [at, answer] : heard_) {
    if (answer.node == self_) mine = at;
  }
  std::string remove;
  for (const auto& [node, at] : cell.members) {
    if (at == mine) remove = fmt::format("`vow cluster remove {} --reason TEXT` and ", node.value());
  }
  return fmt::format(
      "{} belongs to cluster {}, which does not include this node (id {}) because its data directory is new; "
      "to replace the old member, run {}{} on a member, and set cluster.join = true on this node",
      address, cell.identity.cell, self_.value(), remove, how_to_add(self_, mine));
}

std::optional<std::string> Discovery::refusal() const {
  std::map<NodeId, const std::string*> addresses;
  for (const auto& [address, answer] : heard_) {
    if (answer.initial.empty()) {
      return fmt::format(
          "{} is waiting to join a cluster (cluster.join = true) and cannot bootstrap one; "
          "set cluster.initial = {} on that node, or remove it from the list on this node",
          address, peers::to_string(initial_));
    }
    if (answer.initial != initial_) {
      return fmt::format(
          "initial member lists differ: cluster.initial is {} on this node and {} on {}; use the same list on "
          "all nodes",
          peers::to_string(initial_), peers::to_string(answer.initial), address);
    }
    const auto [other, is_new] = addresses.try_emplace(answer.node, &address);
    if (!is_new && heard_.at(*other->second).process == answer.process) {
      return fmt::format(
          "{} and {} are the same node ({}); list each initial member once in cluster.initial",
          *other->second, address, answer.node.value());
    }
    if (!is_new || (answer.node == self_ && answer.process != process_)) {
      return fmt::format(
          "{} and {} have the same node id ({}) because a data directory was copied; give one of them an "
          "empty data directory",
          is_new ? "this node" : *other->second, address, answer.node.value());
    }
  }
  return std::nullopt;
}

std::map<std::string, NodeId> Discovery::seen() const {
  std::map<std::string, NodeId> seen;
  for (const auto& [address, answer] : heard_) seen.emplace(address, answer.node);
  return seen;
}

FormedCell Discovery::founded() const {
  FormedCell cell;
  if (initial_.size() <= 1) {
    cell.members.emplace(self_, initial_.empty() ? std::string() : *initial_.begin());
  } else {
    for (const auto& [address, answer] : heard_) cell.members.emplace(answer.node, address);
  }
  std::set<NodeId> ids;
  for (const auto& [node, address] : cell.members) ids.insert(node);
  cell.identity = identity_of(ids);
  return cell;
}

}  // namespace vow::discovery
