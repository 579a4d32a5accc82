#include "cli/commands/config_flags.h"

#include <filesystem>
#include <fstream>
#include <iterator>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "coordinator/server/config/config_keys.h"

namespace vow::cli {
namespace {

std::vector<config::RawSetting> settings_from_flags(const ConfigFlags& flags) {
  std::vector<config::RawSetting> settings;
  for (const auto& [key, value] : flags.values) {
    if (flags.subcommand->count(config::flag_name(key)) > 0) {
      settings.push_back({key, value, config::flag_name(key)});
    }
  }
  if (flags.insecure) settings.push_back({"node.insecure", "true", "--insecure"});

  for (const std::string& policy : flags.policies) {
    const std::size_t equals = policy.rfind('=');
    if (equals == std::string::npos) {
      throw CommandFailed({fmt::format("invalid value '{}'", policy), "--delivery.policy",
                           "expected RESOURCE=POLICY",
                           "Use --delivery.default_policy to set the policy for all resources.",
                           codes::invalid_configuration});
    }
    settings.push_back(
        {"delivery.policy." + policy.substr(0, equals), policy.substr(equals + 1), "--delivery.policy"});
  }

  for (const std::string& setting : flags.service_settings) {
    const std::size_t equals = setting.find('=');
    if (equals == std::string::npos) {
      throw CommandFailed({"invalid value", "--services", "expected NAME.SETTING=VALUE",
                           "Write, for example, --services payments.url=https://payments.example.",
                           codes::invalid_configuration});
    }
    settings.push_back({"services." + setting.substr(0, equals), setting.substr(equals + 1), "--services"});
  }
  return settings;
}

}  // namespace

void add_config_flags(CLI::App& app, ConfigFlags& flags) {
  flags.subcommand = &app;
  app.add_option("--config", flags.file, "Configuration file (default: VOW_CONFIG)")->option_text("FILE");
  app.add_flag("--dev", flags.dev, "Run a single development node with its data in ./.vow-dev");
  app.add_flag("--insecure", flags.insecure,
               "Allow listening beyond loopback without TLS and authentication");

  for (const config::Key& key : config::config_keys()) {
    const std::string default_note =
        key.default_value.empty() ? "" : fmt::format(" (default: {})", key.default_value);
    CLI::Option* option = app.add_option(config::flag_name(key.name), flags.values[std::string(key.name)]);
    option->description(std::string(key.help) + default_note)->option_text(" ");
    option->group(std::string(key.name.substr(0, key.name.find('.'))));
  }

  // The names of these settings contain a resource or a service, so they have no flags of their own.
  app.add_option("--delivery.policy", flags.policies, "Load-balancing policy for one resource; repeatable")
      ->allow_extra_args(false)
      ->option_text("RESOURCE=POLICY")
      ->group("delivery");
  app.add_option("--services", flags.service_settings,
                 "A setting of a named service for HTTP steps; repeatable")
      ->allow_extra_args(false)
      ->option_text("NAME.SETTING=VALUE")
      ->group("sagas");
}

config::ParsedSettings read_config_file(const std::string& path) {
  std::ifstream file(path);
  std::error_code ignored;
  if (!file || std::filesystem::is_directory(path, ignored)) {
    throw CommandFailed({"cannot read the configuration file", path, "it is not a readable file",
                         "Check --config and VOW_CONFIG.", codes::invalid_configuration});
  }
  return config::parse_config_file(std::string(std::istreambuf_iterator<char>(file), {}), path);
}

void fail_with_all(const Context& context, const std::vector<Diagnostic>& errors) {
  for (std::size_t i = 0; i + 1 < errors.size(); ++i) context.report(errors[i]);
  throw CommandFailed(errors.back());
}

config::EffectiveConfig resolve_or_fail(const Context& context, config::ParsedSettings parsed) {
  std::vector<Diagnostic>& errors = parsed.errors;
  const auto effective = config::resolve(parsed.settings);
  if (!effective) errors.insert(errors.end(), effective.error().begin(), effective.error().end());
  if (!errors.empty()) fail_with_all(context, errors);
  return *effective;
}

config::EffectiveConfig effective_config(const Context& context, const ConfigFlags& flags) {
  const std::string path = flags.file.empty() ? context.variable("VOW_CONFIG") : flags.file;
  config::ParsedSettings merged = path.empty() ? config::ParsedSettings() : read_config_file(path);
  const auto override_with = [&merged](const config::ParsedSettings& overrides) {
    merged.settings.insert(merged.settings.end(), overrides.settings.begin(), overrides.settings.end());
    merged.errors.insert(merged.errors.end(), overrides.errors.begin(), overrides.errors.end());
  };

  // Later settings take precedence: the default of --dev, the file, the environment, and the flags.
  if (flags.dev) merged.settings.insert(merged.settings.begin(), {"node.data", ".vow-dev", "--dev"});
  override_with(config::settings_from_environment(context.environment));
  override_with({settings_from_flags(flags), {}});

  config::EffectiveConfig effective = resolve_or_fail(context, std::move(merged));
  effective.config.dev = flags.dev;
  return effective;
}

}  // namespace vow::cli
