#include "bench/xa/server_cpu.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include <unistd.h>

namespace vow::bench {

namespace {

struct ProcessStat {
  pid_t parent = -1;
  double ticks = 0;  // includes exited children
};

// Parses the fields after the process name, which may itself contain parentheses. See proc(5).
ProcessStat read_stat(pid_t process) {
  std::ifstream file("/proc/" + std::to_string(process) + "/stat");
  std::string line;
  std::getline(file, line);
  const std::size_t name_end = line.rfind(')');
  ProcessStat stat;
  if (name_end == std::string::npos) return stat;
  std::istringstream rest(line.substr(name_end + 1));
  std::string skipped;
  rest >> skipped >> stat.parent;
  for (int i = 0; i < 9; ++i) rest >> skipped;
  for (int i = 0; i < 4; ++i) {
    double ticks = 0;
    rest >> ticks;
    stat.ticks += ticks;
  }
  return stat;
}

}  // namespace

double server_cpu_seconds(pid_t process) {
  double ticks = 0;
  for (const auto& entry : std::filesystem::directory_iterator("/proc")) {
    const pid_t candidate = std::atoi(entry.path().filename().c_str());
    if (candidate <= 0) continue;
    const ProcessStat stat = read_stat(candidate);
    if (candidate == process || stat.parent == process) ticks += stat.ticks;
  }
  return ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

}  // namespace vow::bench
