// Derives the options of each component from the server configuration.
#pragma once

#include "common/net/server.h"
#include "coordinator/api/http/server.h"
#include "coordinator/api/seata/options.h"
#include "coordinator/node/node.h"
#include "coordinator/server/http_step_sender.h"
#include "coordinator/server/serve_config.h"
#include "coordinator/service/node_coordinator.h"

namespace vow::server {

using machine::MemberAddresses;

[[nodiscard]] txn::DecisionOptions decision_options(const ServeConfig& config);
[[nodiscard]] std::vector<std::string> admin_names(const ServeConfig& config);
[[nodiscard]] services::CoordinatorOptions coordinator_options(const ServeConfig& config,
                                                               const MemberAddresses& own_addresses);
[[nodiscard]] HttpStepSender::Options step_sender_options(const ServeConfig& config);
[[nodiscard]] node::Options node_options(const ServeConfig& config, NodeId self);
[[nodiscard]] tls::Options tls_options(const ServeConfig& config);
[[nodiscard]] net::ServerOptions client_server_options(const ServeConfig& config);
[[nodiscard]] http::Options http_server_options(const ServeConfig& config);
// Returns 0 if the listener is disabled. Each of its connections may need a second descriptor, to reach the
// leader.
[[nodiscard]] std::size_t max_seata_connections(const ServeConfig& config);
[[nodiscard]] seata::Options seata_options(const ServeConfig& config);

}  // namespace vow::server
