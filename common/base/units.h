// Human-readable durations and sizes: `250ms`, `10s`, `2m`, `24h`; `512`, `64MB` (10^6), `1GiB` (2^30).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/strings.h"

namespace vow {

// Parses a duration. The unit is required, except for 0.
[[nodiscard]] std::optional<std::uint64_t> parse_duration_ms(std::string_view text);
[[nodiscard]] std::optional<std::uint64_t> parse_size_bytes(std::string_view text);

// Formats the value in the largest exact unit, so that it round-trips through the parser.
[[nodiscard]] std::string format_duration(std::uint64_t ms);
[[nodiscard]] std::string format_size(std::uint64_t bytes);

// Formats a rounded duration for display: `3.4s`, `2m 10s`.
[[nodiscard]] std::string humanize_duration(std::uint64_t ms);
// Formats a Unix time in whole seconds: `2027-01-08 21:07:44 UTC`.
[[nodiscard]] std::string format_utc(std::uint64_t time_ms);

}  // namespace vow
