#include "coordinator/server/config/memory_limit.h"

#include <algorithm>
#include <fstream>

#include <unistd.h>

namespace vow::config {

MemoryLimit default_memory_budget(const std::string& root) {
  const std::uint64_t physical = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                                 static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  std::uint64_t lowest = physical;
  std::ifstream groups(root + "/proc/self/cgroup");
  // A line is "ID:CONTROLLERS:PATH". Version 2 lists no controllers.
  for (std::string id, controllers, path; std::getline(groups, id, ':') &&
                                          std::getline(groups, controllers, ':') &&
                                          std::getline(groups, path);) {
    const bool is_v2 = controllers.empty();
    if (!is_v2 && controllers != "memory") continue;
    const std::string mount = root + (is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory");
    // A container may see its own group at the root of the mount, so the path need not exist.
    for (path += '/'; path.find('/') != std::string::npos;) {
      path.resize(path.rfind('/'));
      std::ifstream file(mount + path + (is_v2 ? "/memory.max" : "/memory.limit_in_bytes"));
      if (std::uint64_t limit = 0; file >> limit) lowest = std::min(lowest, limit);
    }
  }
  if (lowest < physical) return {lowest, "the cgroup's memory limit"};
  return {physical / 2 >> 20 << 20, "half of the physical memory"};
}

}  // namespace vow::config
