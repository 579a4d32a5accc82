// The entry point of `vow serve`.
#pragma once

#include <atomic>

namespace vow::server {

struct ServeConfig;

// Installs the signal handlers of a server process. Returns a flag that SIGTERM and SIGINT set.
const std::atomic<bool>& handle_stop_signals();

// Runs a node until SIGTERM or SIGINT. Returns the exit status: 0 after a clean shutdown, or 1 after printing
// an error to standard error.
[[nodiscard]] int serve(const ServeConfig& config);

}  // namespace vow::server
