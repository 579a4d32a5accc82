#include "bench/xa/server_cpu.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include <sys/resource.h>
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

double cpu_seconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto to_seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  return to_seconds(usage.ru_utime) + to_seconds(usage.ru_stime);
}

}  // namespace vow::bench
