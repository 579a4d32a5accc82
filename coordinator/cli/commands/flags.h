// The flags that many verbs share, and how a verb is chosen.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include <CLI/CLI.hpp>

#include "coordinator/cli/client/context.h"

namespace vow::cli {

// A verb, and what it does. `example` is shown by its --help.
CLI::App* add_verb(CLI::App& parent, Context& context, const std::string& name, const std::string& help,
                   const std::string& example, std::function<Exit()> run);
// A verb that only holds others: `vow tx`.
CLI::App* add_group(CLI::App& parent, const std::string& name, const std::string& help);

// The value of a flag that takes a duration.
[[nodiscard]] std::chrono::milliseconds duration_of(const char* flag, const std::string& text);

// Adds --reason and marks the subcommand as an admin action, which is never suggested for a typo.
CLI::App* as_admin_action(CLI::App* subcommand, Context& context);
[[nodiscard]] bool is_admin_action(const CLI::App& subcommand);

}  // namespace vow::cli
