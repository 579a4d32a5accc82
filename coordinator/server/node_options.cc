#include "coordinator/server/node_options.h"

#include <algorithm>
#include <sstream>

#include "common/base/check.h"
#include "common/base/strings.h"
#include "coordinator/server/console_links.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/supported_version.h"

namespace vow::server {
namespace {

services::Policy parse_policy(const std::string& name) {
  const auto policy = parse_name<services::Policy>(name);
  VOW_CHECK(policy.has_value(), "unknown policy {} in a validated configuration", name);
  return *policy;
}

std::vector<wire::ConsoleLink> console_links(const std::string& setting) {
  const auto urls = parse_console_links(setting);
  VOW_CHECK(urls.ok(), "invalid http.consoles in a validated configuration");

  std::vector<wire::ConsoleLink> links;
  for (const auto& [cluster_id, url] : *urls) {
    wire::ConsoleLink& link = links.emplace_back();
    link.cluster_id = cluster_id;
    link.url = url;
  }
  return links;
}

services::TxnServiceOptions transaction_options(const ServeConfig& config) {
  const MemoryShares& shares = config.memory.shares;
  services::TxnServiceOptions transactions;
  transactions.default_timeout_s = static_cast<std::uint32_t>(config.transactions.default_timeout_ms / 1000);
  transactions.committed_bits_bytes = shares.committed_bits;

  transactions.open.max_open = shares.open / txn::weight_bytes;
  transactions.open.max_tombstones = shares.tombstones / txn::rolled_back_weight_bytes;
  transactions.open.max_undelivered = shares.undelivered / txn::weight_bytes;
  transactions.open.max_branches = config.transactions.max_branches;
  transactions.open.max_resources = config.transactions.max_resources;
  transactions.open.max_timeout_s = static_cast<std::uint32_t>(config.transactions.max_timeout_ms / 1000);

  transactions.max_saga_bytes = shares.sagas;
  transactions.max_key_bytes = shares.keys;
  return transactions;
}

services::RegisteredOptions registered_options(const ServeConfig& config) {
  services::RegisteredOptions registered;
  registered.lock_wait_ms = config.seata.lock_wait_ms;
  registered.xa_retry_window_ms = config.seata.xa_retry_window_ms;
  registered.max_branches = config.seata.max_branches;
  registered.max_rows = config.seata.max_rows;
  registered.max_data_bytes = config.seata.max_branch_data_bytes;
  return registered;
}

services::DeliveryOptions delivery_options(const ServeConfig& config, std::size_t max_undelivered) {
  services::DeliveryOptions delivery;
  delivery.session_timeout_ms = config.sessions.timeout_ms;
  delivery.report_timeout_ms = config.delivery.report_timeout_ms;
  delivery.backoff.cap_ms = config.delivery.max_backoff_ms;
  delivery.max_in_flight = config.delivery.max_in_flight;
  delivery.max_backlog = max_undelivered / 2;

  // Optional sessions get half of what one principal may use. That is half of the sessions, and the three quarters of
  // the connections that may wait for a poll.
  const std::size_t max_own_sessions = config.sessions.max_sessions / 2;
  const std::size_t max_waiting_calls = config.http.max_connections * 3 / 4;
  delivery.max_optional_sessions = std::min(max_own_sessions, max_waiting_calls) / 2;

  delivery.policy = parse_policy(config.delivery.default_policy);
  for (const auto& [resource, policy] : config.delivery.resource_policies)
    delivery.policies[resource] = parse_policy(policy);
  return delivery;
}

}  // namespace

txn::DecisionOptions decision_options(const ServeConfig& config) {
  return {.grace_period_ms = config.transactions.grace_period_ms};
}

std::vector<std::string> admin_names(const ServeConfig& config) {
  std::vector<std::string> names;
  for (const std::string_view entry : split_at(config.auth.admins, ',')) {
    const std::string_view name = trim_blanks(entry);
    if (!name.empty()) names.emplace_back(name);
  }
  return names;
}

services::CoordinatorOptions coordinator_options(const ServeConfig& config,
                                                 const MemberAddresses& own_addresses) {
  services::CoordinatorOptions options;
  options.own_addresses = own_addresses;
  options.home_cluster_id = static_cast<std::uint32_t>(config.cluster.home);
  options.consoles = console_links(config.http.consoles);
  options.leader.is_development = config.dev;
  options.leader.admins = admin_names(config);
  options.max_backup_age_ms = config.backup.max_age_ms;

  const MemoryShares& shares = config.memory.shares;
  options.leader.max_heap_bytes = shares.heap;
  options.leader.max_state_bytes = shares.state;
  options.max_pending_bytes = shares.calls;
  options.max_recent_bytes = config.history.recent_bytes;

  options.leader.transactions = transaction_options(config);
  options.leader.registered = registered_options(config);
  options.leader.delivery = delivery_options(config, options.leader.transactions.open.max_undelivered);

  options.leader.replace_after_ms = config.cluster.replace_after_ms;
  options.leader.max_sessions = config.sessions.max_sessions;
  options.leader.max_closed_sessions = std::min(options.leader.max_closed_sessions, shares.sessions / 256);
  options.leader.locks = {.max_requests = config.locks.max_requests, .max_leases = config.locks.max_leases};
  options.leader.max_concurrent_requests = config.sagas.max_concurrent_requests;
  return options;
}

HttpStepSender::Options step_sender_options(const ServeConfig& config) {
  HttpStepSender::Options options;
  options.timeout = std::chrono::milliseconds(config.sagas.http_timeout_ms);
  options.max_connections = std::min(max_outgoing_connections(max_open_files()),
                                     config.memory.shares.step_connections / item_bytes::outgoing_connection);

  std::istringstream hosts(config.sagas.allowed_hosts);
  for (std::string host; std::getline(hosts >> std::ws, host, ',');) options.hosts.push_back(host);
  if (config.dev) options.hosts.insert(options.hosts.end(), {"127.0.0.1", "localhost", "[::1]"});
  options.allowed_headers = config.sagas.allowed_headers;

  for (const auto& [name, service] : config.services)
    options.named_services[name] = std::make_shared<NamedService>(name, service);
  return options;
}

node::Options node_options(const ServeConfig& config, NodeId self) {
  node::Options options;
  options.raft.self = self;
  options.raft.version = supported_version();
  options.raft.election_ticks = static_cast<std::uint32_t>(config.raft.election_ticks);
  options.raft.heartbeat_ticks = static_cast<std::uint32_t>(config.raft.heartbeat_ticks);
  options.raft.write_timeout_ticks = static_cast<std::uint32_t>(config.raft.write_timeout_ticks);

  options.snapshot_entries = config.raft.snapshot_entries;
  options.snapshot_bytes = config.raft.snapshot_bytes;
  options.max_log_bytes = config.memory.shares.log;
  options.memory_budget_bytes = config.memory.budget_bytes;
  options.log_trailing_entries = config.raft.trailing_entries;
  return options;
}

tls::Options tls_options(const ServeConfig& config) {
  tls::Options options{config.tls.ca_file, config.tls.cert_file, config.tls.key_file};
  for (const std::string_view name : split_at(config.tls.node_names, ','))
    options.node_names.emplace_back(trim_blanks(name));
  return options;
}

net::ServerOptions client_server_options(const ServeConfig& config) {
  net::ServerOptions options;
  options.address = config.client.listen.host;
  options.port = config.client.listen.port;
  options.io_threads = config.client.threads;
  options.max_connections = config.client.max_connections;
  options.max_total_partial_bytes = config.memory.shares.client_requests;
  options.max_total_unsent_bytes = config.memory.shares.client_responses;
  options.max_frame_bytes = static_cast<std::uint32_t>(config.client.max_frame_bytes);
  return options;
}

http::Options http_server_options(const ServeConfig& config) {
  http::Options options;
  options.address = config.http.listen.host;
  options.port = config.http.listen.port;
  options.max_connections = config.http.max_connections;
  options.max_total_partial_bytes = config.memory.shares.http_requests;
  options.max_total_unsent_bytes = config.memory.shares.http_responses;
  return options;
}

std::size_t max_seata_connections(const ServeConfig& config) {
  if (!config.seata.listen.is_set()) return 0;
  return std::min<std::size_t>(config.seata.max_connections, static_cast<std::size_t>(max_open_files()) / 8);
}

seata::Options seata_options(const ServeConfig& config) {
  const MemoryShares& shares = config.memory.shares;
  seata::Options options;
  options.server.address = config.seata.listen.host;
  options.server.port = config.seata.listen.port;
  options.server.max_connections = max_seata_connections(config);
  options.server.max_strangers = shares.seata_strangers / item_bytes::stranger;
  options.server.max_total_partial_bytes = shares.seata_requests;
  options.server.max_total_unsent_bytes = shares.seata_responses;

  if (config.seata.metadata_listen.is_set()) {
    // Its messages fit the buffer that every connection is guaranteed.
    net::ListenOptions metadata;
    metadata.address = config.seata.metadata_listen.host;
    metadata.port = config.seata.metadata_listen.port;
    metadata.max_connections = options.server.max_connections;
    metadata.max_total_partial_bytes = 256u << 10;
    metadata.max_total_unsent_bytes = metadata.max_total_partial_bytes;
    options.metadata = metadata;
  }

  options.advertise = config.seata.advertise;
  options.metadata_advertise = config.seata.metadata_advertise;
  options.allowed = *net::parse_networks(config.seata.allow);
  options.leader_timeout_ms = config.seata.leader_timeout_ms;
  options.heartbeat_interval_ms = config.seata.heartbeat_interval_ms;
  options.max_rows = config.seata.max_rows;
  return options;
}

}  // namespace vow::server
