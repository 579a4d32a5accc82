// The types of the values of settings, and the settings that a node and an agent have in common.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/base/endpoint.h"

namespace vow::config {

enum class Kind : std::uint8_t { string, boolean, count, size, duration, address, addresses, choice };

// The valid values of a setting.
struct ValueType {
  Kind kind = Kind::string;
  // Inclusive bounds for counts, sizes (bytes) and durations (milliseconds).
  std::uint64_t min_value = 0;
  std::uint64_t max_value = 0;
  std::span<const std::string_view> choices{};
  bool may_be_empty = false;  // for an address
};

inline constexpr std::string_view log_levels[] = {"debug", "info", "warning", "error"};
inline constexpr std::string_view log_formats[] = {"text", "json"};
// The upper bound of a limit on the concurrent requests to one HTTP service.
inline constexpr std::uint64_t max_request_concurrency = 100'000;

// The field that receives a value.
using Target = std::variant<std::string*, bool*, std::uint64_t*, Endpoint*, std::vector<Endpoint>*>;

// Stores the value. Returns false and changes nothing if `text` is malformed or out of range.
[[nodiscard]] bool assign(const ValueType& type, std::string_view text, Target target);
// Describes the valid values, such as "an integer, 1 to 64".
[[nodiscard]] std::string allowed_values(const ValueType& type);

// Returns the environment variable of a setting: VOW_LOG_LEVEL for `log.level`.
[[nodiscard]] std::string variable_name(std::string_view key);

}  // namespace vow::config
