// A complete coordinator node: storage, main loop, peer links, and the Thrift and HTTP servers. Used by `vow
// serve`, benchmarks and tests.
//
//    threads   vow-node       main loop: consensus, state, services    (services::CoordinatorLoop)
//              vow-log        log writes                               (node::DiskThread)
//              vow-snapshot   snapshot reads and writes
//              vow-peers      outgoing peer connections                (peers::PeerLinks)
//              vow-peer-in-N  incoming peer connections                (net::Server)
//              vow-rpc-N      Thrift clients; see client.threads       (net::Server)
//              vow-http       HTTP clients                             (http::Server)
//              vow-seata-0    Seata clients, if enabled                (seata::Listener)
//              vow-accept     new connections; one for each port       (net::Acceptor)
//              vow-tls        reloads certificates and secrets         (CertificateWatcher)
//              vow-steps      HTTP saga steps                          (HttpStepSender)
//              vow-history    history files                            (coordinator/history)
//              vow-audit      audit log                                (AuditWriter)
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/process/log.h"
#include "coordinator/server/serve_config.h"
#include "coordinator/service/coordinator.h"

namespace vow::server {

class NodeProcess {
 public:
  // Starts a node and returns once it belongs to a cluster and is listening. An empty node serves only
  // its HTTP probes and `vow cluster init` until then. Returns an error if startup fails or `stop` is set.
  [[nodiscard]] static Result<std::unique_ptr<NodeProcess>, std::string> start(const ServeConfig& config,
                                                                               Log log,
                                                                               const std::atomic<bool>& stop);
  // Stops all threads. Acknowledged writes are already durable.
  ~NodeProcess();
  NodeProcess(const NodeProcess&) = delete;
  NodeProcess& operator=(const NodeProcess&) = delete;

  // Stops accepting new work, transfers leadership, and waits up to `timeout` for pending decisions and Seata
  // requests.
  void drain(std::chrono::milliseconds timeout);

  // Reports the size of the heap, by which a leader decides whether to admit new work. Thread-safe.
  void set_heap_bytes(std::size_t bytes);

  [[nodiscard]] NodeId node() const;
  // Returns each address as "host:port", with the actual port if port 0 was configured. That of a disabled
  // port is empty.
  [[nodiscard]] const machine::MemberAddresses& addresses() const;
  [[nodiscard]] services::Loop& loop();
  // Returns the number of log syncs.
  [[nodiscard]] std::uint64_t log_syncs() const;
  // Returns the reason why the node stopped on its own, or an empty string while it is running.
  [[nodiscard]] std::string stop_reason() const;

 private:
  struct Impl;
  explicit NodeProcess(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace vow::server
