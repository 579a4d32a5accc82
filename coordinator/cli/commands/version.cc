// vow version
#include <fmt/format.h>

#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/raft/options.h"

namespace vow::cli {

Exit print_version(const Context& context) {
  const std::uint32_t records = raft::Options().version;
  context.print(json_object({{"version", VOW_VERSION}, {"records", records}}),
                fmt::format("vow {}, record version {}\n", VOW_VERSION, records));
  return Exit::ok;
}

void add_version(CLI::App& app, Context& context) {
  add_subcommand(app, context, "version", "Show the version", "vow version -o json",
                 [&context] { return print_version(context); });
}

}  // namespace vow::cli
