// Finds the other first members on the network, by the rules of discovery.h, with real questions and answers.
//
// For the start of a node whose disk has no cell yet. Its PeerService must be served already, so that other
// nodes can ask it, and it can ask itself at its own address. The functions block the main thread until there
// is something to do, and look at `stop` many times a second.
//
// A node that begins a cell makes it durable before it tells others, by
// service.set_discovery_answer(formed_answer(self, cell)). It tells them again whenever the members change.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/peers/service.h"
#include "coordinator/common/base/result.h"

namespace vow::discovery {

struct DiscoveryOptions {
  NodeId self;
  peers::PeerList initial;
  std::uint64_t process = 0;  // random, drawn at each start
  std::uint64_t ask_every_ms = 200;
  std::uint64_t answer_ms_max = 1'000;
  std::uint64_t progress_every_ms = 5'000;
  std::function<void(const std::string&)> log;
};

// The cell to begin; none if `stop` was set. Fails with a sentence for the operator if this node may not
// begin one.
using DiscoveryResult = Result<std::optional<BeginCell>, std::string>;
[[nodiscard]] DiscoveryResult discover_cell(const DiscoveryOptions& options, peers::PeerService& service,
                                            const std::atomic<bool>& stop);

// For a node that joins an existing cell: waits until a member of the cell sends it a frame, and asks that
// member for the cell. `initial` is not used.
[[nodiscard]] DiscoveryResult wait_to_be_added(const DiscoveryOptions& options, peers::PeerService& service,
                                               const std::atomic<bool>& stop);

// What a node answers from the time when it has a cell.
[[nodiscard]] wire::peer::DiscoveryAnswer formed_answer(NodeId self, const FormedCell& cell);

}  // namespace vow::discovery
