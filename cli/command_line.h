// Entry point of the command line: parses arguments, runs the subcommand and reports errors.
#pragma once

#include <string>
#include <vector>

#include "cli/client/context.h"
#include "cli/commands/commands.h"

namespace vow::cli {

// Returns the exit status. `arguments` excludes the program name.
[[nodiscard]] Exit run(std::vector<std::string> arguments, Context& context, const ServeFunction& serve);

// Returns true for `vow serve` with log.format = json. Tolerates invalid arguments and settings, so that
// their errors can be reported in that format.
[[nodiscard]] bool serves_with_json_log(const std::vector<std::string>& arguments, const Context& context);

}  // namespace vow::cli
