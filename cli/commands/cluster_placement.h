// vow cluster drain|activate
#pragma once

#include "cli/client/context.h"

namespace vow::cli {

[[nodiscard]] Exit run_drain_command(const Context& context);
// Unless `force` is set, requires that the cluster's participants serve all resources and steps of its home.
[[nodiscard]] Exit run_activate_command(const Context& context, bool force);

}  // namespace vow::cli
