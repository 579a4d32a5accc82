// Entry point of the command line: parses arguments, runs the subcommand and reports errors.
#pragma once

#include <string>
#include <vector>

#include "coordinator/cli/client/context.h"
#include "coordinator/cli/commands/commands.h"

namespace vow::cli {

// Returns the exit status. `arguments` excludes the program name.
[[nodiscard]] Exit run(std::vector<std::string> arguments, Context& context, const ServeFunction& serve);

}  // namespace vow::cli
