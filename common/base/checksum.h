// The checksum of all disk formats: 64-bit XXH3.
#pragma once

#include <cstdint>
#include <string_view>

namespace vow {

// `seed` chains checksums: checksum(b, checksum(a)) covers both a and b.
[[nodiscard]] std::uint64_t checksum(std::string_view data, std::uint64_t seed = 0);

}  // namespace vow
