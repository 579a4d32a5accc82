// Packs the commands of one turn into one entry, so that all decisions of a moment share one record.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "coordinator/common/base/payload.h"

namespace vow::node {

// Each command as a length of four bytes and its bytes.
[[nodiscard]] Payload pack(std::span<const Payload> commands);
// The results point into `entry`. It came through a checksummed log: if it is malformed, a check fails.
[[nodiscard]] std::vector<std::string_view> unpack(std::string_view entry);
// What a command adds to its entry.
[[nodiscard]] inline std::size_t packed_bytes(const Payload& command) { return 4 + command.size(); }

}  // namespace vow::node
