// The settings of named services: `services.NAME.FIELD`, and `services.NAME.FIELD.HEADER` for headers.
//
// Errors never quote a value, because an operator may have put a secret into the wrong setting.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/process/config_file.h"
#include "common/process/service_config.h"

namespace vow::config {

using ServiceConfigs = std::map<std::string, server::ServiceConfig>;

[[nodiscard]] inline bool is_service_key(std::string_view key) { return key.starts_with("services."); }
// Stores a setting whose key satisfies is_service_key(), or returns an error.
[[nodiscard]] std::optional<Diagnostic> assign_service_setting(const RawSetting& setting,
                                                               ServiceConfigs& configs);
// Returns errors for services whose settings are incomplete or in conflict.
[[nodiscard]] std::vector<Diagnostic> check_services(const ServiceConfigs& configs);

}  // namespace vow::config
