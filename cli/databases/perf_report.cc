// Interprets the results of `vow check perf`.
#include <fmt/format.h>

#include "cli/databases/perf_probe.h"

namespace vow::cli {
namespace {

// A faster sync suggests a volatile write cache.
constexpr double min_plausible_sync_us = 15;
// The minimum election timeout with default settings.
constexpr double election_us = 500'000;

std::string format_micros(double us) {
  return us < 1000 ? fmt::format("{:.0f} us", us) : fmt::format("{:.1f} ms", us / 1000);
}

std::string bottleneck(const PerfResults& results) {
  if (results.sync.p50_us > 5 * results.loopback.p50_us) {
    return "Bottleneck: disk. Use a faster disk or one with power-loss protection.";
  }
  return "Bottleneck: CPU and network.";
}

}  // namespace

std::vector<std::string> estimates(const PerfResults& results) {
  // A commit costs one client round trip and one sync. In a cluster the followers sync in parallel with the
  // leader, which adds one round trip between nodes.
  const double commit_us = 1e6 / results.sync.per_s + 1e6 / results.loopback.per_s;

  std::vector<std::string> lines{
      fmt::format("Estimated commit latency: {} (p99 {}), plus one round trip between nodes in a cluster.",
                  format_micros(commit_us), format_micros(results.sync.p99_us + results.loopback.p99_us)),
      fmt::format("One sequential client: about {:.0f} transactions per second.", 1e6 / commit_us),
      fmt::format("100 clients: up to {:.0f} transactions per second with group commit, unless the CPUs ({}) "
                  "saturate first (not measured).",
                  100 * 1e6 / commit_us, results.machine.cores),
      bottleneck(results)};
  if (results.node) {
    lines.push_back(fmt::format("Each request to the node adds a round trip of {}.",
                                format_micros(results.node->p50_us)));
  }
  return lines;
}

std::vector<std::string> warnings(const PerfResults& results) {
  std::vector<std::string> lines;
  if (results.machine.disk_is_memory) {
    lines.emplace_back("The directory is on tmpfs: all commits are lost on power failure.");
  } else if (results.sync.p50_us < min_plausible_sync_us) {
    lines.push_back(fmt::format(
        "A sync takes {}, which is faster than a disk can persist data. A volatile write cache may "
        "lose commits on power failure.",
        format_micros(results.sync.p50_us)));
  }
  if (results.sync.p99_us > election_us) {
    lines.push_back(
        fmt::format("The p99 sync latency of {} exceeds the default election timeout. Raise "
                    "raft.election_ticks or use a faster disk.",
                    format_micros(results.sync.p99_us)));
  }

  if (results.machine.cores < 2) {
    lines.emplace_back("Only one CPU is available for the event loop, disk I/O and network I/O.");
  }
  if (!results.machine.clock_is_synchronized) {
    lines.emplace_back(
        "The clock is not synchronized (NTP). Deadlines depend on it, and a leader whose clock is off by 5 s "
        "gives up leadership.");
  }
  return lines;
}

}  // namespace vow::cli
