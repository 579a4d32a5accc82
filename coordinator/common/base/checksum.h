// The one checksum of every format on disk: XXH3, 64 bits, little-endian input.
#pragma once

#include <cstdint>
#include <string_view>

namespace vow {

// `seed` chains checksums: checksum(b, checksum(a)) covers b and everything before it.
[[nodiscard]] std::uint64_t checksum(std::string_view data, std::uint64_t seed = 0);

}  // namespace vow
