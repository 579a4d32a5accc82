// vow doctor --orphans
#pragma once

#include "cli/databases/database_flags.h"

namespace vow::cli {

// Lists prepared branches. If `offline` is set, contacts no cluster.
[[nodiscard]] Exit run_orphans_command(const Context& context, const DatabaseFlags& flags, bool offline);

}  // namespace vow::cli
