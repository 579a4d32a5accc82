// The validated configuration of `vow serve`. config_keys.cc defines the default, bounds and description of
// each field, and docs/configuration.md is generated from it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "coordinator/common/base/endpoint.h"

namespace vow::server {

struct ServeConfig {
  struct Node {
    std::string data;  // directory
    std::string name;
  } node;
  struct Client {
    Endpoint listen;
    Endpoint advertise;  // the address that others connect to; defaults to `listen`
    std::uint64_t threads = 0;
    std::uint64_t connections_max = 0;
    std::uint64_t frame_bytes_max = 0;
    bool operators = false;
  } client;
  struct Peer {
    Endpoint listen;
    Endpoint advertise;
  } peer;
  struct Http {
    Endpoint listen;
    Endpoint advertise;
    std::uint64_t connections_max = 0;
  } http;
  struct Cluster {
    std::vector<Endpoint> initial;  // peer addresses; empty for a single node or a joining node
    bool join = false;
  } cluster;
  struct Raft {
    std::uint64_t tick_ms = 0;
    std::uint64_t election_ticks = 0;
    std::uint64_t heartbeat_ticks = 0;
    std::uint64_t write_ticks = 0;
  } raft;
  struct Log {
    std::uint64_t snapshot_entries = 0;
    std::uint64_t snapshot_bytes = 0;
    std::uint64_t keep_entries = 0;
    std::string level;  // info, warning or error
    std::string dir;    // empty for standard error
  } log;
  struct Transactions {
    std::uint64_t timeout_default_ms = 0;
    std::uint64_t timeout_max_ms = 0;
    std::uint64_t grace_ms = 0;
    std::uint64_t open_max = 0;
    std::uint64_t marks_max = 0;
    std::uint64_t decisions_max = 0;
    std::uint64_t undelivered_max = 0;
    std::uint64_t branches_max = 0;
    std::uint64_t resources_max = 0;
  } transactions;
  struct Delivery {
    std::string policy;
    std::map<std::string, std::string> policy_of;  // per-resource overrides
    std::uint64_t backlog_max = 0;
    std::uint64_t backoff_max_ms = 0;
    std::uint64_t report_timeout_ms = 0;
    std::uint64_t in_flight_max = 0;
  } delivery;
  struct Sessions {
    std::uint64_t expires_after_ms = 0;
    std::uint64_t max = 0;
  } sessions;
  struct Sagas {
    std::uint64_t bytes_max = 0;
    std::string http_hosts;  // comma-separated
    std::uint64_t http_timeout_ms = 0;
    std::uint64_t http_at_once_max = 0;
  } sagas;
  struct Locks {
    std::uint64_t requests_max = 0;
    std::uint64_t leases_max = 0;
  } locks;
  struct History {
    std::uint64_t bytes_max = 0;  // 0 disables the history
    std::uint64_t keep_ms = 0;
  } history;
  struct Memory {
    std::uint64_t committed_bits_bytes = 0;
  } memory;
  // --dev: a single node that stores its data in ./.vow-dev and prints example commands.
  bool dev = false;
};

}  // namespace vow::server
