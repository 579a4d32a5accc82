// The settings and dependencies of the Seata listener.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "common/net/network.h"
#include "common/net/server.h"
#include "coordinator/api/calls/audit_log.h"
#include "coordinator/api/seata/access_keys.h"

namespace vow::seata {

struct Options {
  net::ServerOptions server{};  // the listener sets the framing, the threads and the admission
  std::optional<net::ListenOptions> metadata{};
  Endpoint advertise{}, metadata_advertise{};  // port 0 stands for the actual port

  std::vector<net::Network> allowed{};                        // for clients without a certificate
  std::shared_ptr<const AccessKeys> access_keys{};            // null if initiators need no key
  std::shared_ptr<const api::Authenticator> authenticator{};  // null if the cluster has no TLS
  std::shared_ptr<const tls::Context> member_tls{};           // for connections to the leader
  std::shared_ptr<api::AuditLog> audit = std::make_shared<api::AuditLog>();
  std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>();

  std::uint64_t leader_timeout_ms = 10'000;
  std::uint64_t heartbeat_interval_ms = 4'000;
  std::size_t max_rows = 50'000;
};

}  // namespace vow::seata
