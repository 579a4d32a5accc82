// Helpers for registering subcommands and their shared flags.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include <CLI/CLI.hpp>

#include "coordinator/cli/client/context.h"

namespace vow::cli {

// Adds a subcommand that executes `run`. Its help shows `example`.
CLI::App* add_subcommand(CLI::App& parent, Context& context, const std::string& name, const std::string& help,
                         const std::string& example, std::function<Exit()> run);
// Adds a subcommand that only groups others, such as `vow tx`.
CLI::App* add_group(CLI::App& parent, const std::string& name, const std::string& help);

// Parses the value of a duration flag. Throws CommandFailed if it is invalid.
[[nodiscard]] std::chrono::milliseconds parse_duration_flag(const char* flag, const std::string& text);

// Adds --reason and marks the subcommand as an admin action, which is never suggested for a typo.
CLI::App* as_admin_action(CLI::App* subcommand, Context& context);
[[nodiscard]] bool is_admin_action(const CLI::App& subcommand);

}  // namespace vow::cli
