// CPU time measurement.
#pragma once

#include <sys/types.h>

namespace vow::bench {

// Returns the CPU time of a process and its children.
[[nodiscard]] double server_cpu_seconds(pid_t process);

}  // namespace vow::bench
