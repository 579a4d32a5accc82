// Makes the configuration in force from what was given: first from flags, then variables, the file, defaults.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "coordinator/cli/config/config_file.h"
#include "coordinator/cli/errors/error.h"
#include "coordinator/common/base/result.h"
#include "coordinator/server/serve_config.h"

namespace vow::cli {

using Environment = std::map<std::string, std::string>;

struct Setting {
  std::string key;
  std::string value;
  std::string origin;  // "default" if nobody gave it
};

struct EffectiveConfig {
  server::ServeConfig config;
  std::vector<Setting> settings;  // every key, in the order of config_keys()
};

// The variables that set keys. There is a complaint for a variable that sets no key but looks like one of
// Vow's: it has the name of a section, or a typing error. VOW_SERVICE_HOST and its like are ignored:
// Kubernetes sets them.
[[nodiscard]] ParsedFile given_by(const Environment& environment);

// Reports all errors, not only the first. `given` is in ascending order of weight: file, variables, flags.
[[nodiscard]] Result<EffectiveConfig, std::vector<Complaint>> resolve(const std::vector<Given>& given);

// Complaints about values that are valid, but not together. `resolve` calls it.
[[nodiscard]] std::vector<Complaint> contradictions(const server::ServeConfig& config);

}  // namespace vow::cli
