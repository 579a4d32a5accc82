// Reads the TOML configuration file as a flat list of settings.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/errors/diagnostic.h"

namespace vow::config {

// A setting before validation, with its source.
struct RawSetting {
  std::string key;
  std::string value;
  std::string origin;  // "vow.toml:3", "VOW_CLIENT_LISTEN", "--client.listen"

  bool operator==(const RawSetting&) const = default;
};

struct ParsedSettings {
  std::vector<RawSetting> settings;
  std::vector<Diagnostic> errors;  // syntax errors, unsupported types and duplicate keys
};

// Joins nested keys with dots and the elements of an array with commas. The tables of an array are numbered
// from 1, as in `routes[1].topics`. Settings are in the order of their lines.
[[nodiscard]] ParsedSettings parse_config_file(std::string_view text, std::string_view path);
// Returns the text as a quoted TOML string.
[[nodiscard]] std::string toml_string(const std::string& text);

}  // namespace vow::config
