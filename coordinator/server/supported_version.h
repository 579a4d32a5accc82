// The highest cluster version that this binary supports (docs/reference/compatibility.md).
#pragma once

#include <cstdint>

namespace vow::server {

// Defined in a translation unit of its own, which the upgrade test replaces at link time.
[[nodiscard]] std::uint32_t supported_version();

}  // namespace vow::server
