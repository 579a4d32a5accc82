// Interprets the results of `vow check perf`.
#include <fmt/format.h>

#include "coordinator/cli/inspect/perf_probe.h"

namespace vow::cli {
namespace {

// A faster sync suggests a volatile write cache.
constexpr double sync_us_believable = 15;
// The minimum election timeout with default settings.
constexpr double election_us = 500'000;

std::string time(double us) {
  return us < 1000 ? fmt::format("{:.0f} us", us) : fmt::format("{:.1f} ms", us / 1000);
}

std::string limit_of(const Measured& measured) {
  if (measured.sync.p50_us > 5 * measured.loopback.p50_us)
    return "Bottleneck: disk. Use a faster disk or one with power-loss protection.";
  return "Bottleneck: CPU and network.";
}

}  // namespace

std::vector<std::string> expectations(const Measured& measured) {
  // A commit costs one client round trip and one sync. In a cluster the followers sync in parallel with the
  // leader, which adds one round trip between nodes.
  const double alone_us = 1e6 / measured.sync.per_s + 1e6 / measured.loopback.per_s;
  std::vector<std::string> lines{
      fmt::format(
          "Estimated commit latency: {} (p99 {}), plus one round trip between nodes in a cluster.",
          time(alone_us), time(measured.sync.p99_us + measured.loopback.p99_us)),
      fmt::format("One sequential client: about {:.0f} transactions per second.",
                  1e6 / alone_us),
      fmt::format("100 clients: up to {:.0f} transactions per second with group commit, unless the CPUs ({}) "
                  "saturate first (not measured).",
                  100 * 1e6 / alone_us, measured.machine.cores),
      limit_of(measured)};
  if (measured.node) {
    lines.push_back(
        fmt::format("Each request to the node adds a round trip of {}.",
                    time(measured.node->p50_us)));
  }
  return lines;
}

std::vector<std::string> warnings(const Measured& measured) {
  std::vector<std::string> found;
  if (measured.machine.disk_is_memory)
    found.emplace_back("The directory is on tmpfs: all commits are lost on power failure.");
  else if (measured.sync.p50_us < sync_us_believable)
    found.push_back(
        fmt::format("A sync takes {}, which is faster than a disk can persist data. A volatile write cache may "
                    "lose commits on power failure.",
                    time(measured.sync.p50_us)));
  if (measured.sync.p99_us > election_us)
    found.push_back(
        fmt::format("The p99 sync latency of {} exceeds the default election timeout. Raise "
                    "raft.election_ticks or use a faster disk.",
                    time(measured.sync.p99_us)));
  if (measured.machine.cores < 2)
    found.emplace_back("Only one CPU is available for the event loop, disk I/O and network I/O.");
  if (!measured.machine.clock_is_synchronized) {
    found.emplace_back(
        "The clock is not synchronized (NTP). Deadlines depend on it, and a leader whose clock is off by 5 s "
        "gives up leadership.");
  }
  return found;
}

}  // namespace vow::cli
