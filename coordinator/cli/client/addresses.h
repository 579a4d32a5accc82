// Resolves host names for connections to the client port.
#pragma once

#include <string>
#include <vector>

namespace vow::cli {

// Returns the numeric addresses of a host, or none if it is unknown. A new channel tries only the first address of a
// name, but a node may listen on another one: `localhost` often has two.
[[nodiscard]] std::vector<std::string> addresses_of(const std::string& host);

}  // namespace vow::cli
