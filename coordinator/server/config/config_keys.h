// The table of settings. Flags, environment variables, file keys, validation, help and docs/reference/configuration.md
// are all derived from it.
//
// A key `client.listen` is the flag `--client.listen`, the variable `VOW_CLIENT_LISTEN`, and in the file
// `client.listen`, or `listen` in the section `[client]`.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coordinator/server/serve_config.h"

namespace vow::config {

enum class Kind : std::uint8_t { string, boolean, count, size, duration, address, addresses, choice };

// The field of ServeConfig that receives a value.
using Target = std::variant<std::string*, bool*, std::uint64_t*, Endpoint*, std::vector<Endpoint>*>;

struct Key {
  std::string_view name;
  Kind kind = Kind::string;
  std::string_view default_value;
  std::string_view help;  // one line
  Target (*target)(server::ServeConfig&) = nullptr;
  // Inclusive bounds for counts, sizes (bytes) and durations (milliseconds).
  std::uint64_t min_value = 0;
  std::uint64_t max_value = 0;
  std::span<const std::string_view> choices{};
};

// Returns all settings in display order.
[[nodiscard]] std::span<const Key> config_keys();
// Returns null if the key is unknown.
[[nodiscard]] const Key* find_key(std::string_view name);
// Returns RESOURCE if `name` is `delivery.policy.RESOURCE`, or an empty string. Such keys are validated like
// `delivery.default_policy`.
[[nodiscard]] std::string_view policy_key_resource(std::string_view name);

[[nodiscard]] std::string flag_name(std::string_view key);
[[nodiscard]] std::string variable_name(std::string_view key);

// Stores the value. Returns false and changes nothing if `text` is malformed or out of range.
[[nodiscard]] bool assign(const Key& key, std::string_view text, Target target);
// Describes the valid values, such as "an integer, 1 to 64".
[[nodiscard]] std::string allowed_values(const Key& key);

}  // namespace vow::config
