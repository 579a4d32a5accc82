// vow config print|validate
#include <memory>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/config_flags.h"
#include "cli/format/table.h"
#include "common/base/strings.h"
#include "coordinator/server/config/config_keys.h"

namespace vow::cli {
namespace {

Exit print_config(const Context& context, const ConfigFlags& flags, bool with_origin) {
  Poco::JSON::Array list;
  std::string toml;
  for (const config::RawSetting& setting : effective_config(context, flags).settings) {
    list.add(json_object({{"key", setting.key}, {"value", setting.value}, {"origin", setting.origin}}));
    const std::string line = config::to_toml(setting.key, setting.value);
    toml += with_origin ? fmt::format("{:<48} # {}\n", line, sanitize(setting.origin)) : line + "\n";
  }
  context.print(json_object({{"settings", list}}), toml);
  return Exit::ok;
}

Exit validate_config(const Context& context, const std::string& path) {
  const config::ParsedSettings file = read_config_file(path);
  resolve_or_fail(context, file);
  context.print(json_object({{"valid", true}}),
                fmt::format("{} is valid (settings: {}).\n", path, file.settings.size()));
  return Exit::ok;
}

}  // namespace

void add_config(CLI::App& app, Context& context) {
  CLI::App* config = add_group(app, "config", "Print or validate the server configuration");
  const auto flags = std::make_shared<ConfigFlags>();
  const auto with_origin = std::make_shared<bool>();
  CLI::App* print_command = add_subcommand(
      *config, context, "print", "Print the effective configuration as TOML (accepts the flags of serve)",
      "vow config print --origin --config vow.toml",
      [&context, flags, with_origin] { return print_config(context, *flags, *with_origin); });
  print_command->add_flag("--origin", *with_origin, "Show the source of each value");
  add_config_flags(*print_command, *flags);

  const auto path = std::make_shared<std::string>();
  CLI::App* validate_command = add_subcommand(*config, context, "validate", "Validate a configuration file",
                                              "vow config validate /etc/vow/vow.toml",
                                              [&context, path] { return validate_config(context, *path); });
  validate_command->add_option("file", *path, "Configuration file")->required()->option_text("FILE");
}

}  // namespace vow::cli
