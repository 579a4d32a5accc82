// The metrics of the HTTP server. Labels must have low cardinality: never use a transaction ID.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace vow::http {

// Connection statistics.
struct ConnectionCounts {
  std::size_t open = 0;
  std::size_t in_progress = 0;  // open connections waiting for a response
  std::uint64_t too_many = 0;
  std::uint64_t slow = 0;
  std::uint64_t evicted = 0;  // evicted to admit new connections
};

// Metrics of the HTTP server itself.
class ServerMetrics {
 public:
  ServerMetrics();
  ~ServerMetrics();
  // `route` must be a route pattern, never a concrete path.
  void record_request(std::string_view method, std::string_view route, int status, double seconds);
  [[nodiscard]] std::string text(const ConnectionCounts& counts) const;

 private:
  struct Families;
  std::unique_ptr<Families> families_;
};

}  // namespace vow::http
