// vow recover resolve|force-outcome|finish
#pragma once

#include <CLI/CLI.hpp>

#include "cli/client/context.h"

namespace vow::cli {

// Adds the subcommands that act on the evidence to the group `vow recover`.
void add_resolving_commands(CLI::App& group, Context& context);

}  // namespace vow::cli
