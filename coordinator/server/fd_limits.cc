#include "coordinator/server/fd_limits.h"

#include <algorithm>
#include <limits>

#include <sys/resource.h>

#include "coordinator/api/http/client.h"

namespace vow::server {

void raise_fd_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);  // on failure, max_open_files() reports the actual limit
}

int max_open_files() {
  constexpr int unlimited = std::numeric_limits<int>::max();
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return unlimited;
  return static_cast<int>(std::min<rlim_t>(limit.rlim_cur, unlimited));
}

std::size_t max_outgoing_connections(int max) {
  return static_cast<std::size_t>(std::clamp(max / 8 / http::Client::descriptors_per_connection, 1, 4'096));
}

FdThresholds fd_thresholds(int max, std::size_t reserved) {
  // Saga steps and forwarded calls each have a client.
  const int outgoing =
      2 * http::Client::descriptors_per_connection * static_cast<int>(max_outgoing_connections(max));
  const int rest = max - static_cast<int>(reserved) - outgoing;

  // Clients get at least half, however low the limit is.
  return {.clients = rest - std::min(128, max / 4),
          .http = rest - std::min(64, max / 6),
          .peers = rest - std::min(32, max / 8)};
}

std::vector<services::Metric> connection_metrics(const std::map<std::string, net::ServerStats>& ports) {
  using Kind = services::Metric::Kind;
  std::vector<services::Metric> metrics;
  const auto add = [&](const char* name, const char* help, Kind kind, auto value,
                       const std::map<std::string, std::string>& labels) {
    metrics.push_back(
        {.name = name, .help = help, .kind = kind, .labels = labels, .value = static_cast<double>(value)});
  };

  add("process_max_fds", "Maximum number of open file descriptors, including connections", Kind::gauge,
      max_open_files(), {});
  for (const auto& [port, stats] : ports) {
    add("vow_connections", "Open connections on the client, peer and Seata ports", Kind::gauge,
        stats.connections, {{"port", port}});
    add("vow_connections_rejected_total",
        "Connections rejected or displaced because of a limit on connections or open files", Kind::counter,
        stats.rejected, {{"port", port}});
  }
  return metrics;
}

}  // namespace vow::server
