// Idempotency keys that a client generates for the start of a saga.
//
// A client of named clusters may place such a start on any of them. The key then names that cluster, as in
// "vow-17-<32 hexadecimal digits>", so that a repeated start reaches the only cluster that can detect the
// duplicate.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow {

// Returns a key with 128 random bits, which names the cluster unless `cluster_id` is 0.
[[nodiscard]] inline std::string format_generated_key(std::uint32_t cluster_id, std::uint64_t high_bits,
                                                      std::uint64_t low_bits) {
  const std::string digits = fmt::format("{:016x}{:016x}", high_bits, low_bits);
  return cluster_id == 0 ? digits : fmt::format("vow-{}-{}", cluster_id, digits);
}

// Returns the cluster that the key names, or nullopt for any other key.
[[nodiscard]] inline std::optional<std::uint32_t> cluster_of_key(std::string_view key) {
  constexpr std::string_view prefix = "vow-";
  constexpr std::size_t random_digits = 32;
  if (!key.starts_with(prefix)) return std::nullopt;
  key.remove_prefix(prefix.size());

  const std::size_t dash = key.find('-');
  if (dash == key.npos) return std::nullopt;
  const std::string_view digits = key.substr(dash + 1);
  const bool is_hexadecimal = digits.find_first_not_of("0123456789abcdef") == digits.npos;
  if (digits.size() != random_digits || !is_hexadecimal) return std::nullopt;

  const std::uint64_t cluster_id = parse_number(key.substr(0, dash)).value_or(0);
  if (cluster_id == 0 || cluster_id > UINT32_MAX) return std::nullopt;
  return static_cast<std::uint32_t>(cluster_id);
}

}  // namespace vow
