// Founding a cell: how its first members find one another and agree on who they are. PURE.
//
// Every initial member is configured with the same addresses, and asks each of them, itself too, again and
// again: who are you, and who answered you at which address? What it heard last is its view.
//
//              all answer, none has a cell, all have the same list and the same view
//   asking ─────────────────────────────────────────────────────────────────────────────▶ begin, as founder
//     │  one has a cell, of which this node is a member
//     ├────────────────────────────────────────────────────▶ begin, as it is told
//     │  one has a cell without this node; lists differ; one id at two addresses
//     └────────────────────────────────────────────────────────────────────────────▶ refuse
//
// A node that begins makes the cell durable on its disk before it says that it has one. If it crashes before
// that, it asks again, with the same id. If it has lost its disk, it has another id.
//
// Two disks never hold different cells of one list at the same time. Views only go forward (heard()), and the
// founder of a set has heard each of its members say that it sees exactly this set. So there was one moment
// at which all of them were there. Therefore, of two sets that were founded, one is wholly older, and at some
// address a disk of the older set was lost before the younger set was there. Suppose a founder of the older
// set still has its disk. Then it belongs to the younger set too. But since it has a cell, it never said that
// it sees the younger set. So there is no such founder. For nodes that begin as they are told, the same
// follows from those who told them. All this assumes that an address leads to one node at a time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "coordinator/cluster/peers/address.h"
#include "coordinator/common/base/ids.h"

namespace vow::discovery {

struct CellIdentity {
  std::uint32_t cell = 0;         // 32 bits, never 0
  std::uint32_t incarnation = 0;  // 24 bits, never 0
  bool operator==(const CellIdentity&) const = default;
};

// The identity of a cell with these first members. It is the same wherever it is computed.
[[nodiscard]] CellIdentity identity_of(const std::set<NodeId>& first_members);

// A cell and its members now, each with its peer address.
struct FormedCell {
  CellIdentity identity;
  std::map<NodeId, std::string> members;
  bool operator==(const FormedCell&) const = default;
};

// What a node answers. If it has a cell, it need not fill in `initial` and `seen`.
struct DiscoveryAnswer {
  NodeId node;
  std::uint64_t process = 0;  // drawn at each start: distinguishes one node reached twice from a copied disk
  peers::PeerList initial;    // empty: it waits to be added to a cell
  std::map<std::string, NodeId> seen;
  std::optional<FormedCell> formed;
  bool operator==(const DiscoveryAnswer&) const = default;
};

struct KeepAsking {
  std::string waiting_for;  // "b:7401 and c:7401 to answer"
};
struct BeginCell {
  FormedCell cell;
  // Whether all members begin with this configuration. If not, they have changed since the cell was founded.
  // Then the node begins with an empty configuration, like one that is added, and learns.
  bool with_first_members = true;
};
struct RefuseCell {
  std::string why;
};
using DiscoveryStep = std::variant<KeepAsking, BeginCell, RefuseCell>;

// The command with which an operator adds the node. `peer` is the node's address, as far as it is known.
[[nodiscard]] std::string how_to_add(NodeId node, const std::string& peer);

class Discovery {
 public:
  // `self` is durable, and drawn with the store. A list of one address or none founds a cell of one at once.
  Discovery(NodeId self, std::uint64_t process, peers::PeerList initial);

  // What `address`, which is in the list, has answered. The next question to an address may be asked only
  // when the answer to the previous one was given here, or will certainly never be.
  void heard(const std::string& address, DiscoveryAnswer answer);
  [[nodiscard]] DiscoveryStep step() const;
  // What to answer to others, as long as there is no cell on the disk.
  [[nodiscard]] DiscoveryAnswer answer() const;

 private:
  [[nodiscard]] std::optional<DiscoveryStep> join_formed() const;
  [[nodiscard]] std::optional<std::string> refusal() const;
  [[nodiscard]] std::string formed_without_me(const std::string& address, const FormedCell& cell) const;
  [[nodiscard]] std::map<std::string, NodeId> seen() const;
  [[nodiscard]] FormedCell founded() const;

  NodeId self_;
  std::uint64_t process_;
  peers::PeerList initial_;
  std::map<std::string, DiscoveryAnswer> heard_;
};

}  // namespace vow::discovery
