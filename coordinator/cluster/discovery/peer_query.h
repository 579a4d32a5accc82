// Asks one peer "who are you?", before there are links.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordinator/cluster/discovery/discovery.h"

namespace vow::discovery {

// Blocks for at most `answer_ms_max` once the name is looked up. None if there is no answer, or none that
// makes sense, or if the node is not ready to be found.
[[nodiscard]] std::optional<DiscoveryAnswer> ask_peer(const std::string& address,
                                                      std::uint64_t answer_ms_max);

}  // namespace vow::discovery
