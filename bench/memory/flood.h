// A client that sends one kind of work as fast as the cluster admits it. It follows the leader, survives rejections, and
// confirms its own branches.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "bench/commit_load.h"
#include "common/rpc/credentials.h"

namespace vow::bench {

struct FloodTarget {
  std::vector<Endpoint> endpoints;  // client ports
  rpc::Credentials credentials;
  std::int32_t timeout_s = 60;
};

struct FloodShape {
  std::size_t batch = 0;  // transactions in each round; 0 only executes the steps of the sagas
  std::size_t branches = 0;
  std::size_t saga_bytes = 0;  // 0 starts no saga
};

struct FloodCounts {
  std::atomic<std::uint64_t> committed{0};
  std::atomic<std::uint64_t> overloaded{
      0};  // transactions that the state quota or the limit on sagas rejected
};

class Flood {
 public:
  // Runs until it is destroyed. `target` and `counts` must outlive it.
  Flood(const FloodTarget& target, const FloodShape& shape, FloodCounts& counts);

 private:
  void run(const std::stop_token& stop);
  // These return false if the session is no longer usable.
  bool send_batch(rpc::Client& client, XidGenerator& xids);
  bool confirm_commands(rpc::Client& client, std::int64_t session) const;

  const FloodTarget& target_;
  const FloodShape shape_;
  FloodCounts& counts_;
  Random random_{1};
  std::jthread thread_;
};

}  // namespace vow::bench
