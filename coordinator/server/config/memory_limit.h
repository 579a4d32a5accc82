// Determines the default of `memory.budget`.
#pragma once

#include <cstdint>
#include <string>

namespace vow::config {

struct MemoryLimit {
  std::uint64_t bytes = 0;
  std::string origin;  // for display
};

// Returns the lowest memory limit of this process's cgroup and its ancestors, for cgroup v1 and v2. Without a
// limit below the physical memory, returns half of the physical memory. `root` is prepended to the paths in
// /proc and /sys.
[[nodiscard]] MemoryLimit default_memory_budget(const std::string& root = "");

}  // namespace vow::config
