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

#include "common/process/setting_values.h"
#include "coordinator/server/serve_config.h"

namespace vow::config {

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

  [[nodiscard]] ValueType type() const {
    return {kind, min_value, max_value, choices, default_value.empty()};
  }
};

// Returns all settings in display order.
[[nodiscard]] std::span<const Key> config_keys();
// Returns null if the key is unknown.
[[nodiscard]] const Key* find_key(std::string_view name);
// Returns RESOURCE if `name` is `delivery.policy.RESOURCE`, or an empty string. Such keys are validated like
// `delivery.default_policy`.
[[nodiscard]] std::string_view policy_key_resource(std::string_view name);

[[nodiscard]] std::string flag_name(std::string_view key);
// Formats a valid setting as `key = value`.
[[nodiscard]] std::string to_toml(const std::string& key, const std::string& value);

}  // namespace vow::config
