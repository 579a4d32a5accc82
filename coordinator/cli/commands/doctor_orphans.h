// vow doctor --orphans
#pragma once

#include <string>

#include "coordinator/cli/inspect/database_flags.h"

namespace vow::cli {

// Lists prepared branches. If `cluster_id` is not empty, also rolls back the branches of that cluster. If
// `offline` is set, contacts no cluster.
[[nodiscard]] Exit run_orphans_command(const Context& context, const DatabaseFlags& flags,
                                       const std::string& cluster_id, bool offline);

}  // namespace vow::cli
