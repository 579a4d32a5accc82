#include "coordinator/server/config/memory_limit.h"

#include <algorithm>
#include <fstream>

#include <unistd.h>

namespace vow::config {
namespace {

// Returns the lowest memory limit of a cgroup and its ancestors, or UINT64_MAX if they have none.
std::uint64_t cgroup_limit(const std::string& root, bool is_v2, std::string path) {
  const std::string mount = root + (is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory");
  const char* const file_name = is_v2 ? "/memory.max" : "/memory.limit_in_bytes";

  // A container may see its own group at the root of the mount, so the path need not exist.
  std::uint64_t lowest = UINT64_MAX;
  path += '/';
  while (path.find('/') != std::string::npos) {
    path.resize(path.rfind('/'));
    std::ifstream file(mount + path + file_name);
    std::uint64_t limit = 0;
    if (file >> limit) lowest = std::min(lowest, limit);
  }
  return lowest;
}

}  // namespace

MemoryLimit default_memory_budget(const std::string& root) {
  const std::uint64_t physical = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                                 static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));

  // A line is "ID:CONTROLLERS:PATH". Version 2 lists no controllers.
  std::uint64_t lowest = physical;
  std::ifstream groups(root + "/proc/self/cgroup");
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(groups, id, ':') && std::getline(groups, controllers, ':') &&
         std::getline(groups, path)) {
    const bool is_v2 = controllers.empty();
    if (is_v2 || controllers == "memory") lowest = std::min(lowest, cgroup_limit(root, is_v2, path));
  }
  if (lowest < physical) return {lowest, "the cgroup's memory limit"};

  constexpr std::uint64_t mebibyte = 1u << 20;
  return {physical / 2 / mebibyte * mebibyte, "half of the physical memory"};
}

}  // namespace vow::config
