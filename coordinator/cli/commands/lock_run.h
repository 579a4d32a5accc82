// Runs a command for as long as a lock is held.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/cli/config/config.h"

#include "vow/lock.h"

namespace vow::cli {

// Returns the exit status, as a shell would; none if the lock was lost. The command runs in a process group of its own, which
// is then sent SIGTERM, and SIGKILL after `grace`. The group is also killed when the command has ended, and if this process
// dies or stands still past its lease. SIGINT, SIGTERM and SIGHUP are passed on to it.
[[nodiscard]] std::optional<int> run_while_held(const lock& held, std::vector<std::string> command,
                                                Environment environment, std::chrono::milliseconds grace);

}  // namespace vow::cli
