#include "coordinator/server/fd_limits.h"

#include <algorithm>
#include <limits>

#include <sys/resource.h>

#include "common/http/client.h"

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

}  // namespace vow::server
