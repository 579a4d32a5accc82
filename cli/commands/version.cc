// vow version
#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "coordinator/server/supported_version.h"

namespace vow::cli {

Exit print_version(const Context& context) {
  const std::uint32_t supported = server::supported_version();
  context.print(json_object({{"version", VOW_VERSION}, {"supported_version", supported}}),
                fmt::format("vow {}, supports cluster version {}\n", VOW_VERSION, supported));
  return Exit::ok;
}

void add_version(CLI::App& app, Context& context) {
  add_subcommand(app, context, "version", "Show the version", "vow version -o json",
                 [&context] { return print_version(context); });
}

}  // namespace vow::cli
