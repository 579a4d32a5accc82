// A complete coordinator node in this process: its stores, its loop, its links to the other members, and its
// two servers for clients. `vow serve` runs one until a signal comes; benchmarks and tests run them too.
//
//   threads   vow-node       the loop: consensus, state, coordinator       (services::CoordinatorLoop)
//             vow-log        makes the log durable                         (node::DiskThread)
//             vow-snapshot   writes and reads snapshots
//             vow-peers      to the other members                          (peers::PeerLinks)
//             vow-peer-in-N  from the other members                        (net::Server)
//             vow-rpc-N      clients, client.threads of them               (net::Server)
//             vow-http       all clients by HTTP                           (http::Server)
//             vow-steps      sagas' steps, to services by HTTP             (StepRequests)
//             vow-history    what has ended, on disk                       (history::Keeper)
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "coordinator/common/base/result.h"
#include "coordinator/server/log.h"
#include "coordinator/server/serve_config.h"
#include "coordinator/service/coordinator.h"

namespace vow::server {

class NodeProcess {
 public:
  using Log = std::function<void(LogLevel, const std::string&)>;

  // Returns once the node takes part in its cell and listens. If it has no cell yet, that can take until its
  // other first members are up. Fails with the reason if the node cannot start, or if `stop` becomes true.
  [[nodiscard]] static Result<std::unique_ptr<NodeProcess>, std::string> start(const ServeConfig& config,
                                                                               Log log,
                                                                               const std::atomic<bool>& stop);
  // Ends everything. What was acknowledged is durable already.
  ~NodeProcess();
  NodeProcess(const NodeProcess&) = delete;
  NodeProcess& operator=(const NodeProcess&) = delete;

  // Begins nothing new, hands leadership over and lets pending decisions finish, for at most this long.
  void drain(std::chrono::milliseconds at_most);

  [[nodiscard]] NodeId node() const;
  // "host:port", with the actual port if the configuration allows any.
  [[nodiscard]] std::string client_address() const;
  [[nodiscard]] std::string peer_address() const;
  [[nodiscard]] std::string http_address() const;
  [[nodiscard]] services::Loop& loop();
  // How often its log was made durable.
  [[nodiscard]] std::uint64_t log_syncs() const;
  // Why the node stopped by itself; empty while it runs.
  [[nodiscard]] std::string stopped() const;

 private:
  struct Parts;
  explicit NodeProcess(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace vow::server
