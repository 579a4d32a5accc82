// Divides the process's file descriptor limit among the listeners.
//
// Clients can open any number of connections, but the node also needs descriptors for snapshots, peer links
// and health checks. Less important ports therefore reject connections earlier, and all ports do so before
// storage runs out of descriptors.
#pragma once

#include <vector>

#include "coordinator/common/net/server.h"
#include "coordinator/service/types/requests.h"

namespace vow::server {

// Raises the soft limit on open files to the hard limit.
void raise_open_files_max();
// Returns the current soft limit.
[[nodiscard]] int open_files_max();

// The number of open files at which each port starts rejecting connections.
struct OpenFilesShares {
  int clients = 0;
  int http = 0;
  int peers = 0;
};
[[nodiscard]] OpenFilesShares share_open_files(int max);

// Returns the connection metrics for /metrics.
[[nodiscard]] std::vector<services::Metric> metrics_of_connections(const net::ServerFigures& clients,
                                                                   const net::ServerFigures& peers);

}  // namespace vow::server
