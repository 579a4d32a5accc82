// The entry point of `vow serve`.
#pragma once

namespace vow::server {

struct ServeConfig;

// Runs a node until SIGTERM or SIGINT. Returns the exit status: 0 after a clean shutdown, or 1 after printing
// an error to standard error.
[[nodiscard]] int serve(const ServeConfig& config);

}  // namespace vow::server
