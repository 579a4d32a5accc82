#include "cli/commands/flags.h"

#include <fstream>
#include <iostream>
#include <sstream>

#include <fmt/format.h>

#include "common/base/units.h"
#include "common/errors/codes.h"
#include "common/json/text.h"

namespace vow::cli {
namespace {

constexpr const char* admin_actions_heading = "Admin actions";

}  // namespace

CLI::App* add_subcommand(CLI::App& parent, Context& context, const std::string& name, const std::string& help,
                         const std::string& example, std::function<Exit()> run) {
  CLI::App* subcommand = parent.add_subcommand(name, help);
  subcommand->footer("Global options: -o,--output FORMAT, --endpoints LIST (see `vow help`)\n\nExample:\n  " +
                     example);
  subcommand->callback([&context, run = std::move(run)] { context.selected = run; });
  return subcommand;
}

CLI::App* add_group(CLI::App& parent, const std::string& name, const std::string& help) {
  CLI::App* group = parent.add_subcommand(name, help);
  group->require_subcommand(1);
  group->footer("Run `vow help " + name + " SUBCOMMAND` for flags and examples.");
  return group;
}

std::chrono::milliseconds parse_duration_flag(const char* flag, const std::string& text) {
  const auto ms = parse_duration_ms(text);
  if (!ms) {
    throw CommandFailed({fmt::format("invalid {} value '{}'", flag, text), flag,
                         "expected a duration such as 10s", "", codes::invalid_arguments});
  }
  return std::chrono::milliseconds(*ms);
}

std::string checked_json(const char* flag, const std::string& text) {
  const auto value = json::Text::parse(text);
  if (value) return text;
  throw CommandFailed({fmt::format("{} is not valid JSON: {}", flag, value.error()), flag,
                       "a JSON string needs its own quotes, as in '\"Oslo\"'", "", codes::invalid_arguments});
}

std::optional<std::string> read_input(const std::string& path) {
  if (path == "-") return (std::ostringstream() << std::cin.rdbuf()).str();

  const std::ifstream file(path);
  if (!file) return std::nullopt;
  return (std::ostringstream() << file.rdbuf()).str();
}

CLI::App* as_admin_action(CLI::App* subcommand, Context& context) {
  subcommand
      ->add_option("--reason", context.reason, "Reason for the action, logged with your user name (required)")
      ->option_text("TEXT");
  return subcommand->group(admin_actions_heading);
}

bool is_admin_action(const CLI::App& subcommand) { return subcommand.get_group() == admin_actions_heading; }

}  // namespace vow::cli
