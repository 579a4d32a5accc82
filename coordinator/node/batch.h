// Packs the commands of one loop iteration into one entry, so that concurrent decisions share a log record.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "common/base/payload.h"

namespace vow::node {

// Encodes each command as a four-byte length followed by its bytes.
[[nodiscard]] Payload pack(std::span<const Payload> commands);
// Returns views into `entry`. Entries come from a checksummed log, so a malformed one fails a check.
[[nodiscard]] std::vector<std::string_view> unpack(std::string_view entry);
// Returns the number of bytes that a command adds to its entry.
[[nodiscard]] inline std::size_t packed_bytes(const Payload& command) { return 4 + command.size(); }

}  // namespace vow::node
