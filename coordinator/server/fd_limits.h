// How many files this process may have open, connections among them, and who may take the last ones.
//
// Clients open as many connections as they like, and each is a file. The node needs files too: for its next
// snapshot, for its links to other nodes, and to answer health checks. So the less important a port is, the
// earlier it refuses connections; and all ports do so before the stores find no files left.
#pragma once

#include <vector>

#include "coordinator/common/net/server.h"
#include "coordinator/service/types/requests.h"

namespace vow::server {

// Lets this process open as many files as the system allows it to.
void raise_open_files_max();
// The current limit.
[[nodiscard]] int open_files_max();

// The number of open files at which each port refuses connections.
struct OpenFilesShares {
  int clients = 0;
  int http = 0;
  int peers = 0;
};
[[nodiscard]] OpenFilesShares share_open_files(int max);

// For /metrics.
[[nodiscard]] std::vector<services::Metric> metrics_of_connections(const net::ServerFigures& clients,
                                                                   const net::ServerFigures& peers);

}  // namespace vow::server
