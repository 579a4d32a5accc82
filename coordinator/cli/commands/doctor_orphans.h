// vow doctor --orphans
#pragma once

#include <string>

#include "coordinator/cli/inspect/database_flags.h"

namespace vow::cli {

// Rolls back what `cell` has left. If `cell` is empty, only lists, and changes nothing. If `offline`, contacts no cluster.
[[nodiscard]] Exit list_orphans(const Context& context, const DatabaseFlags& flags, const std::string& cell,
                                bool offline);

}  // namespace vow::cli
