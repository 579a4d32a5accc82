#include "coordinator/server/fd_limits.h"

#include <algorithm>
#include <limits>

#include <sys/resource.h>

namespace vow::server {

void raise_open_files_max() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);  // on failure, max_open_files() reports the actual limit
}

int open_files_max() {
  constexpr int many = std::numeric_limits<int>::max();
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return many;
  return static_cast<int>(std::min<rlim_t>(limit.rlim_cur, many));
}

OpenFilesShares share_open_files(int max) {
  // Clients get at least half, however low the limit is.
  return {.clients = max - std::min(128, max / 2),
          .http = max - std::min(64, max / 4),
          .peers = max - std::min(32, max / 8)};
}

std::vector<services::Metric> metrics_of_connections(const net::ServerFigures& clients,
                                                     const net::ServerFigures& peers) {
  using Kind = services::Metric::Kind;
  const auto figure = [](std::string name, std::string help, Kind kind, auto value,
                         std::map<std::string, std::string> labels = {}) {
    return services::Metric{.name = std::move(name),
                            .help = std::move(help),
                            .kind = kind,
                            .labels = std::move(labels),
                            .value = static_cast<double>(value)};
  };
  std::vector<services::Metric> all{figure("vow_open_files_max",
                                           "Maximum number of open file descriptors, including connections",
                                           Kind::gauge, open_files_max())};
  for (const auto& [port, figures] : {std::pair("client", clients), std::pair("peer", peers)}) {
    all.push_back(figure("vow_connections", "Open connections on the client and peer ports", Kind::gauge,
                         figures.connections, {{"port", port}}));
    all.push_back(figure("vow_connections_refused_total",
                         "Connections rejected because of the connection limit or the open file limit",
                         Kind::counter, figures.refused, {{"port", port}}));
  }
  return all;
}

}  // namespace vow::server
