#include "coordinator/server/node_options.h"

#include <sstream>

#include "coordinator/common/base/check.h"

namespace vow::server {
namespace {

services::Policy policy_of(const std::string& name) {
  const auto policy = services::policy_named(name);
  VOW_CHECK(policy.has_value(), "unknown policy {} in a validated configuration", name);
  return *policy;
}

}  // namespace

txn::DecisionOptions decision_options(const ServeConfig& config) {
  return {.grace_ms = config.transactions.grace_ms};
}

services::CoordinatorOptions coordinator_options(const ServeConfig& config, const MemberAddresses& own) {
  services::CoordinatorOptions options;
  options.own_addresses = own;

  services::TransactionsOptions& transactions = options.leader.transactions;
  transactions.timeout_s_default = static_cast<std::uint32_t>(config.transactions.timeout_default_ms / 1000);
  transactions.committed_bits_bytes = config.memory.committed_bits_bytes;
  transactions.open.open_max = config.transactions.open_max;
  transactions.open.marks_max = config.transactions.marks_max;
  transactions.open.decisions_max = config.transactions.decisions_max;
  transactions.open.undelivered_max = config.transactions.undelivered_max;
  transactions.open.branches_max = config.transactions.branches_max;
  transactions.open.resources_max = config.transactions.resources_max;
  transactions.open.timeout_s_max = static_cast<std::uint32_t>(config.transactions.timeout_max_ms / 1000);

  transactions.saga_bytes_max = config.sagas.bytes_max;

  options.leader.sessions_max = config.sessions.max;
  options.leader.locks = {.requests_max = config.locks.requests_max, .leases_max = config.locks.leases_max};
  options.leader.requests_at_once_max = config.sagas.http_at_once_max;
  services::DeliveryOptions& delivery = options.leader.delivery;
  delivery.session_expires_ms = config.sessions.expires_after_ms;
  delivery.report_timeout_ms = config.delivery.report_timeout_ms;
  delivery.backoff.cap_ms = config.delivery.backoff_max_ms;
  delivery.in_flight_max = config.delivery.in_flight_max;
  delivery.backlog_max = config.delivery.backlog_max;
  delivery.policy = policy_of(config.delivery.policy);
  for (const auto& [resource, policy] : config.delivery.policy_of)
    delivery.policies[resource] = policy_of(policy);
  return options;
}

StepRequests::Options step_request_options(const ServeConfig& config) {
  StepRequests::Options options;
  options.timeout = std::chrono::milliseconds(config.sagas.http_timeout_ms);
  std::istringstream hosts(config.sagas.http_hosts);
  for (std::string host; std::getline(hosts >> std::ws, host, ',');) options.hosts.push_back(host);
  if (config.dev) options.hosts.insert(options.hosts.end(), {"127.0.0.1", "localhost", "[::1]"});
  return options;
}

node::Options node_options(const ServeConfig& config, NodeId self) {
  node::Options options;
  options.raft.self = self;
  options.raft.election_ticks = static_cast<std::uint32_t>(config.raft.election_ticks);
  options.raft.heartbeat_ticks = static_cast<std::uint32_t>(config.raft.heartbeat_ticks);
  options.raft.write_ticks = static_cast<std::uint32_t>(config.raft.write_ticks);
  options.snapshot_entries = config.log.snapshot_entries;
  options.snapshot_bytes = config.log.snapshot_bytes;
  options.log_keep_entries = config.log.keep_entries;
  return options;
}

net::ServerOptions client_server_options(const ServeConfig& config) {
  net::ServerOptions options;
  options.address = config.client.listen.host;
  options.port = config.client.listen.port;
  options.io_threads = config.client.threads;
  options.connections_max = config.client.connections_max;
  options.frame_bytes_max = static_cast<std::uint32_t>(config.client.frame_bytes_max);
  return options;
}

http::Options http_server_options(const ServeConfig& config) {
  http::Options options;
  options.address = config.http.listen.host;
  options.port = config.http.listen.port;
  options.connections_max = config.http.connections_max;
  return options;
}

}  // namespace vow::server
