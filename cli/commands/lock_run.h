// Runs a command for as long as a lock is held.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/errors/error.h"
#include "coordinator/server/config/config.h"

#include "vow/lock.h"

namespace vow::cli {

using config::Environment;

// Returns the command's exit status as a shell would, or nullopt if the lock was lost. The command runs in
// its own process group, which receives SIGTERM when the lock is lost and SIGKILL after `grace`. The group is
// also killed when the command exits, and if this process dies or stalls past its lease. SIGINT, SIGTERM and
// SIGHUP are forwarded.
[[nodiscard]] std::optional<int> run_while_held(const lock& held, std::vector<std::string> command,
                                                Environment environment, std::chrono::milliseconds grace);

}  // namespace vow::cli
