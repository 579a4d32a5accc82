// Resolves the effective configuration. Precedence: flags, environment variables, the file, defaults.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/errors/diagnostic.h"
#include "common/process/config_file.h"
#include "coordinator/server/serve_config.h"

namespace vow::config {

using Environment = std::map<std::string, std::string>;

struct EffectiveConfig {
  server::ServeConfig config;
  std::vector<RawSetting> settings;  // every key, in the order of config_keys(); the origin may be "default"
};

// Returns the settings in the environment. An unknown VOW_ variable is an error if it has a section's prefix
// or looks like a typo. Variables that Kubernetes sets, such as VOW_SERVICE_HOST, are ignored.
[[nodiscard]] ParsedSettings settings_from_environment(const Environment& environment);

// Returns the configuration, or all of its errors. `settings` is in ascending order of precedence.
[[nodiscard]] Result<EffectiveConfig, std::vector<Diagnostic>> resolve(
    const std::vector<RawSetting>& settings);

}  // namespace vow::config
