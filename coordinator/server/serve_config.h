// The validated configuration of `vow serve`. config_keys.cc defines the default, bounds and description of
// each field, and docs/reference/configuration.md is generated from it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/endpoint.h"
#include "common/process/service_config.h"
#include "coordinator/server/memory_budget.h"

namespace vow::server {

struct ServeConfig {
  struct Node {
    std::string data;  // directory
    std::string name;
    bool insecure = false;
  } node;
  struct Tls {
    std::string ca_file;
    std::string cert_file;  // empty disables TLS and authentication
    std::string key_file;
    std::string node_names;  // comma-separated patterns

    [[nodiscard]] bool is_enabled() const { return !cert_file.empty(); }
  } tls;
  struct Client {
    Endpoint listen;
    Endpoint advertise;  // the address that others connect to; defaults to `listen`
    std::uint64_t threads = 0;
    std::uint64_t max_connections = 0;
    std::uint64_t max_frame_bytes = 0;
    bool allow_admin = false;
  } client;
  struct Peer {
    Endpoint listen;
    Endpoint advertise;
  } peer;
  struct Http {
    Endpoint listen;
    Endpoint advertise;
    std::uint64_t max_connections = 0;
    std::string allowed_hosts;  // comma-separated
    std::string consoles;       // comma-separated ID=URL
  } http;
  struct Seata {
    Endpoint listen;  // unset disables the listener
    Endpoint advertise;
    Endpoint metadata_listen;  // unset disables the metadata port
    Endpoint metadata_advertise;
    std::string allow;  // comma-separated networks
    bool tls = false;
    std::string access_keys_file;
    std::uint64_t max_connections = 0;
    std::uint64_t leader_timeout_ms = 0;
    std::uint64_t heartbeat_interval_ms = 0;
    std::uint64_t lock_wait_ms = 0;
    std::uint64_t xa_retry_window_ms = 0;
    std::uint64_t max_branches = 0;
    std::uint64_t max_rows = 0;
    std::uint64_t max_branch_data_bytes = 0;
  } seata;
  struct Cluster {
    std::vector<Endpoint> initial;  // peer addresses; empty for a single node
    std::vector<Endpoint> standbys;
    std::string bootstrap;  // auto or manual
    std::uint64_t replace_after_ms = 0;
    std::uint64_t home = 0;
  } cluster;
  struct Raft {
    std::uint64_t tick_ms = 0;
    std::uint64_t election_ticks = 0;
    std::uint64_t heartbeat_ticks = 0;
    std::uint64_t write_timeout_ticks = 0;
    std::uint64_t snapshot_entries = 0;
    std::uint64_t snapshot_bytes = 0;
    std::uint64_t trailing_entries = 0;
  } raft;
  struct Log {
    std::string level;   // debug, info, warning or error
    std::string dir;     // empty for standard error
    std::string format;  // text or json
  } log;
  struct Transactions {
    std::uint64_t default_timeout_ms = 0;
    std::uint64_t max_timeout_ms = 0;
    std::uint64_t grace_period_ms = 0;
    std::uint64_t max_branches = 0;
    std::uint64_t max_resources = 0;
  } transactions;
  struct Delivery {
    std::string default_policy;
    std::map<std::string, std::string> resource_policies;  // per-resource overrides
    std::uint64_t max_backoff_ms = 0;
    std::uint64_t report_timeout_ms = 0;
    std::uint64_t max_in_flight = 0;
  } delivery;
  struct Sessions {
    std::uint64_t timeout_ms = 0;
    std::uint64_t max_sessions = 0;
  } sessions;
  struct Sagas {
    std::string allowed_hosts;    // comma-separated
    std::string allowed_headers;  // comma-separated
    std::uint64_t http_timeout_ms = 0;
    std::uint64_t max_concurrent_requests = 0;
  } sagas;
  std::map<std::string, ServiceConfig> services;  // by name
  struct Locks {
    std::uint64_t max_requests = 0;
    std::uint64_t max_leases = 0;
  } locks;
  struct History {
    std::uint64_t max_bytes = 0;  // 0 disables the history
    std::uint64_t retention_ms = 0;
    std::uint64_t recent_bytes = 0;
  } history;
  struct Backup {
    std::uint64_t max_age_ms = 0;  // 0 disables the monitoring
  } backup;
  struct Auth {
    std::string admins;  // comma-separated certificate names
  } auth;
  struct Audit {
    std::string file;  // empty for the server log
  } audit;
  struct Memory {
    std::uint64_t budget_bytes = 0;
    MemoryShares shares;  // derived from the budget
  } memory;
  // --dev: a single node that stores its data in ./.vow-dev and prints example commands.
  bool dev = false;
  // --db: starts an agent for the node's client address. Destroying the result stops it.
  std::function<std::shared_ptr<void>(const std::string& client_address)> start_agent{};
};

}  // namespace vow::server
