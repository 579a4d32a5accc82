// The configuration flags that `vow serve` and `vow config print` share.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/commands/flags.h"

namespace vow::cli {

struct ConfigFlags {
  const CLI::App* subcommand = nullptr;  // knows which flags were given
  std::string file;
  bool dev = false;
  bool insecure = false;
  std::map<std::string, std::string> values;  // by key
  std::vector<std::string> policies;          // RESOURCE=POLICY
  std::vector<std::string> service_settings;  // NAME.SETTING=VALUE
};

void add_config_flags(CLI::App& app, ConfigFlags& flags);

[[nodiscard]] config::ParsedSettings read_config_file(const std::string& path);
// Reports every error but the last, which it throws as CommandFailed. `errors` must not be empty.
[[noreturn]] void fail_with_all(const Context& context, const std::vector<Diagnostic>& errors);
// Validates the settings, and passes any errors to fail_with_all().
config::EffectiveConfig resolve_or_fail(const Context& context, config::ParsedSettings parsed);
// Combines the file, the environment and the flags, in ascending order of precedence.
[[nodiscard]] config::EffectiveConfig effective_config(const Context& context, const ConfigFlags& flags);

}  // namespace vow::cli
