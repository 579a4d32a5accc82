#include "coordinator/cli/commands/config_flags.h"

#include <fstream>
#include <iterator>

#include <fmt/format.h>

#include "coordinator/cli/config/config_keys.h"

namespace vow::cli {
namespace {

std::vector<Given> flags_given(const ConfigFlags& flags) {
  std::vector<Given> given;
  for (const auto& [key, value] : flags.values) {
    if (flags.subcommand->count(flag_of(key)) > 0) given.push_back({key, value, flag_of(key)});
  }
  for (const std::string& policy : flags.policies) {
    const std::size_t equals = policy.rfind('=');
    if (equals == std::string::npos) {
      throw CommandFailed({fmt::format("invalid value '{}'", policy), "--delivery.policy",
                           "expected RESOURCE=POLICY",
                           "Use --delivery.default_policy to set the policy for all resources.", "VOW-1003"});
    }
    given.push_back(
        {"delivery.policy." + policy.substr(0, equals), policy.substr(equals + 1), "--delivery.policy"});
  }
  return given;
}

}  // namespace

void add_config_flags(CLI::App& verb, ConfigFlags& flags) {
  flags.subcommand = &verb;
  verb.add_option("--config", flags.file, "Configuration file (default: VOW_CONFIG)")->option_text("FILE");
  verb.add_flag("--dev", flags.dev, "Run a single development node with its data in ./.vow-dev");
  for (const Key& key : config_keys()) {
    const std::string fallback = key.fallback.empty() ? "" : fmt::format(" (default: {})", key.fallback);
    CLI::Option* option = verb.add_option(flag_of(key.name), flags.values[std::string(key.name)]);
    option->description(std::string(key.help) + fallback)->option_text(" ");
    option->group(std::string(key.name.substr(0, key.name.find('.'))));
  }
  verb.add_option("--delivery.policy", flags.policies, "Load-balancing policy for one resource; repeatable")
      ->allow_extra_args(false)
      ->option_text("RESOURCE=POLICY")
      ->group("delivery");
}

ParsedFile read_config_file(const std::string& path) {
  std::ifstream file(path);
  if (!file) {
    throw CommandFailed({"cannot read the configuration file", path, "it does not exist or is not readable",
                         "Check --config and VOW_CONFIG.", "VOW-1001"});
  }
  return parse_config_file(std::string(std::istreambuf_iterator<char>(file), {}), path);
}

EffectiveConfig resolve_or_fail(const Context& context, ParsedFile settings) {
  std::vector<Complaint>& errors = settings.complaints;
  const auto effective = resolve(settings.given);
  if (!effective) errors.insert(errors.end(), effective.error().begin(), effective.error().end());
  if (errors.empty()) return *effective;
  for (std::size_t i = 0; i + 1 < errors.size(); ++i) context.report(errors[i]);
  throw CommandFailed(errors.back());
}

EffectiveConfig effective_config(const Context& context, const ConfigFlags& flags) {
  const std::string path = flags.file.empty() ? context.variable("VOW_CONFIG") : flags.file;
  ParsedFile all = path.empty() ? ParsedFile() : read_config_file(path);
  const auto outweigh_with = [&all](const ParsedFile& more) {
    all.given.insert(all.given.end(), more.given.begin(), more.given.end());
    all.complaints.insert(all.complaints.end(), more.complaints.begin(), more.complaints.end());
  };
  if (flags.dev) all.given.insert(all.given.begin(), {"node.data", ".vow-dev", "--dev"});
  outweigh_with(given_by(context.environment));
  outweigh_with({flags_given(flags), {}});

  EffectiveConfig effective = resolve_or_fail(context, std::move(all));
  effective.config.dev = flags.dev;
  return effective;
}

}  // namespace vow::cli
