#include "coordinator/server/config/config_keys.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/strings.h"
#include "common/process/config_file.h"
#include "common/process/service_settings.h"

namespace vow::config {
namespace {

using C = server::ServeConfig;

constexpr std::uint64_t second = 1000;
constexpr std::uint64_t minute = 60 * second;
constexpr std::uint64_t hour = 60 * minute;
constexpr std::uint64_t kib = 1024;
constexpr std::uint64_t mib = 1024 * kib;
constexpr std::uint64_t gib = 1024 * mib;
constexpr std::uint64_t million = 1'000'000;

constexpr std::string_view policies[] = {"round_robin",       "weighted",        "random",
                                         "least_outstanding", "consistent_hash", "least_latency"};
constexpr std::string_view bootstrap_modes[] = {"auto", "manual"};

// The optional trailing fields are the bounds and the choices.
const Key keys[] = {
    {"node.data", Kind::string, "", "Data directory; must be on persistent storage",
     [](C& c) -> Target { return &c.node.data; }},
    {"node.name", Kind::string, "", "Display name in logs and the member list; at most 128 bytes",
     [](C& c) -> Target { return &c.node.name; }},
    {"node.insecure", Kind::boolean, "false",
     "Allow listening beyond loopback without TLS, so that anyone who reaches a port has all rights; same as "
     "--insecure",
     [](C& c) -> Target { return &c.node.insecure; }},

    {"tls.ca_file", Kind::string, "", "PEM file with the authorities that issue node and client certificates",
     [](C& c) -> Target { return &c.tls.ca_file; }},
    {"tls.cert_file", Kind::string, "",
     "PEM file with this node's certificate; enables TLS and authentication on the client, peer and HTTP "
     "ports",
     [](C& c) -> Target { return &c.tls.cert_file; }},
    {"tls.key_file", Kind::string, "", "PEM file with this node's private key",
     [](C& c) -> Target { return &c.tls.key_file; }},
    {"tls.node_names", Kind::string, "vow-node",
     "Comma-separated certificate names that identify members; * matches within one label, as in "
     "vow-*.vow.prod.svc",
     [](C& c) -> Target { return &c.tls.node_names; }},

    {"client.listen", Kind::address, "127.0.0.1:7400", "Listen address for clients and participants",
     [](C& c) -> Target { return &c.client.listen; }},
    {"client.advertise", Kind::address, "", "Address advertised to clients; defaults to client.listen",
     [](C& c) -> Target { return &c.client.advertise; }},
    {"client.threads", Kind::count, "2", "Number of I/O threads for client connections",
     [](C& c) -> Target { return &c.client.threads; }, 1, 64},
    {"client.allow_admin", Kind::boolean, "false",
     "Accept admin actions on the client port as well as over HTTP",
     [](C& c) -> Target { return &c.client.allow_admin; }},
    {"client.max_connections", Kind::count, "10000",
     "Maximum number of client connections; further ones are rejected; memory.budget may lower it",
     [](C& c) -> Target { return &c.client.max_connections; }, 1, million},
    {"client.max_frame_bytes", Kind::size, "4MiB",
     "Maximum request size; a larger request closes its connection",
     [](C& c) -> Target { return &c.client.max_frame_bytes; }, 4 * kib, 64 * mib},

    {"peer.listen", Kind::address, "127.0.0.1:7401", "Listen address for traffic between members",
     [](C& c) -> Target { return &c.peer.listen; }},
    {"peer.advertise", Kind::address, "", "Address advertised to other members; defaults to peer.listen",
     [](C& c) -> Target { return &c.peer.advertise; }},

    {"http.listen", Kind::address, "127.0.0.1:7480",
     "Listen address for the HTTP API, health checks, metrics and the command line",
     [](C& c) -> Target { return &c.http.listen; }},
    {"http.advertise", Kind::address, "", "Advertised HTTP address; defaults to http.listen",
     [](C& c) -> Target { return &c.http.advertise; }},
    {"http.max_connections", Kind::count, "10000",
     "Maximum number of HTTP connections; at the limit, idle ones are closed to admit new ones; "
     "memory.budget may lower it",
     [](C& c) -> Target { return &c.http.max_connections; }, 1, million},
    {"http.allowed_hosts", Kind::string, "",
     "Further DNS names of this node or its proxy, such as vow.example.com,vow-lb:8443; requests for other "
     "names "
     "are rejected",
     [](C& c) -> Target { return &c.http.allowed_hosts; }},
    {"http.consoles", Kind::string, "",
     "Consoles of other clusters as ID=URL, such as 17=https://vow-b.example.com; the console links to them",
     [](C& c) -> Target { return &c.http.consoles; }},

    {"seata.listen", Kind::address, "",
     "Listen address for Seata clients, such as 127.0.0.1:8091; empty disables the listener",
     [](C& c) -> Target { return &c.seata.listen; }},
    {"seata.advertise", Kind::address, "", "Address advertised to Seata clients; defaults to seata.listen",
     [](C& c) -> Target { return &c.seata.advertise; }},
    {"seata.metadata_listen", Kind::address, "",
     "Listen address for the raft registry of Seata clients, such as 127.0.0.1:7091; empty disables it",
     [](C& c) -> Target { return &c.seata.metadata_listen; }},
    {"seata.metadata_advertise", Kind::address, "",
     "Advertised address of the raft registry; defaults to seata.metadata_listen, with the host of "
     "seata.advertise in place of a wildcard",
     [](C& c) -> Target { return &c.seata.metadata_advertise; }},
    {"seata.allow", Kind::string, "",
     "Comma-separated networks from which Seata clients may connect without a certificate, such as "
     "10.0.0.0/8; defaults to loopback",
     [](C& c) -> Target { return &c.seata.allow; }},
    {"seata.tls", Kind::boolean, "false", "Use TLS on seata.listen, with the files of the tls settings",
     [](C& c) -> Target { return &c.seata.tls; }},
    {"seata.access_keys_file", Kind::string, "",
     "File with lines ACCESS_KEY=SECRET_KEY; if set, Seata initiators need a key or a certificate",
     [](C& c) -> Target { return &c.seata.access_keys_file; }},
    {"seata.max_connections", Kind::count, "2000",
     "Maximum number of Seata connections; one host or principal may use at most as many as remain free; "
     "memory.budget may lower it",
     [](C& c) -> Target { return &c.seata.max_connections; }, 2, million},
    {"seata.leader_timeout", Kind::duration, "10s",
     "Time without a leader after which the node closes its Seata connections",
     [](C& c) -> Target { return &c.seata.leader_timeout_ms; }, 100, hour},
    {"seata.heartbeat_interval", Kind::duration, "4s",
     "Interval between heartbeats to Seata clients, which disconnect after 15s of silence",
     [](C& c) -> Target { return &c.seata.heartbeat_interval_ms; }, 100, hour},
    {"seata.lock_wait", Kind::duration, "100ms",
     "Time for which a Seata branch waits for a locked row before its client must retry",
     [](C& c) -> Target { return &c.seata.lock_wait_ms; }, 0, 10 * second},
    {"seata.xa_retry_window", Kind::duration, "12h",
     "Time past a transaction's deadline for which an XA branch that its database does not know is retried",
     [](C& c) -> Target { return &c.seata.xa_retry_window_ms; }, 0, 720 * hour},
    {"seata.max_branches", Kind::count, "1000", "Maximum number of branches per Seata transaction",
     [](C& c) -> Target { return &c.seata.max_branches; }, 1, 10'000},
    {"seata.max_rows", Kind::count, "50000", "Maximum number of locked rows per Seata branch",
     [](C& c) -> Target { return &c.seata.max_rows; }, 1, 50'000},
    {"seata.max_branch_data", Kind::size, "64KiB", "Maximum size of the application data of a Seata branch",
     [](C& c) -> Target { return &c.seata.max_branch_data_bytes; }, 0, 64 * kib},

    {"cluster.initial", Kind::addresses, "",
     "Peer addresses at which an empty node bootstraps or joins a cluster; leave empty for a single node",
     [](C& c) -> Target { return &c.cluster.initial; }},
    {"cluster.standbys", Kind::addresses, "",
     "Peer addresses of standbys; an empty node does not bootstrap a new cluster while one of them holds a "
     "cluster",
     [](C& c) -> Target { return &c.cluster.standbys; }},
    {"cluster.bootstrap", Kind::choice, "auto",
     "Whether empty initial members bootstrap a cluster automatically or wait for `vow cluster init`",
     [](C& c) -> Target { return &c.cluster.bootstrap; }, 0, 0, bootstrap_modes},
    {"cluster.replace_after", Kind::duration, "30s",
     "Time for which a member must be silent before a new node at its address replaces it",
     [](C& c) -> Target { return &c.cluster.replace_after_ms; }, 100, 3600 * second},
    {"cluster.home", Kind::count, "0",
     "ID of the home cluster, if this cluster is added to others; it is fixed at bootstrap, and 0 means this "
     "cluster",
     [](C& c) -> Target { return &c.cluster.home; }, 0, UINT32_MAX},

    {"raft.tick", Kind::duration, "50ms", "Tick interval, the time unit of the other Raft settings",
     [](C& c) -> Target { return &c.raft.tick_ms; }, 1, 10 * second},
    {"raft.election_ticks", Kind::count, "10", "Election timeout in ticks, randomized up to twice this value",
     [](C& c) -> Target { return &c.raft.election_ticks; }, 3, 1000},
    {"raft.heartbeat_ticks", Kind::count, "1",
     "Heartbeat interval in ticks; must be less than half of raft.election_ticks",
     [](C& c) -> Target { return &c.raft.heartbeat_ticks; }, 1, 100},
    {"raft.write_timeout_ticks", Kind::count, "40",
     "Ticks without a completed disk write after which the leader gives up leadership",
     [](C& c) -> Target { return &c.raft.write_timeout_ticks; }, 10, 10'000},
    {"raft.snapshot_entries", Kind::count, "100000", "Number of log entries that triggers a snapshot",
     [](C& c) -> Target { return &c.raft.snapshot_entries; }, 100, 100 * million},
    {"raft.snapshot_bytes", Kind::size, "64MiB",
     "Size of new log entries that triggers a snapshot; memory.budget may lower it",
     [](C& c) -> Target { return &c.raft.snapshot_bytes; }, 64 * kib, 16 * gib},
    {"raft.trailing_entries", Kind::count, "10000",
     "Number of log entries retained after a snapshot so that slow followers can catch up",
     [](C& c) -> Target { return &c.raft.trailing_entries; }, 0, 100 * million},

    {"log.level", Kind::choice, "info", "Minimum severity of log messages",
     [](C& c) -> Target { return &c.log.level; }, 0, 0, log_levels},
    {"log.format", Kind::choice, "text", "Format of log messages; json writes one object per line",
     [](C& c) -> Target { return &c.log.format; }, 0, 0, log_formats},
    {"log.dir", Kind::string, "", "Directory for log files; defaults to standard error",
     [](C& c) -> Target { return &c.log.dir; }},

    {"transactions.default_timeout", Kind::duration, "60s",
     "Timeout for transactions that do not specify one",
     [](C& c) -> Target { return &c.transactions.default_timeout_ms; }, second, 72 * hour},
    {"transactions.max_timeout", Kind::duration, "24h", "Maximum transaction timeout",
     [](C& c) -> Target { return &c.transactions.max_timeout_ms; }, second, 72 * hour},
    {"transactions.grace_period", Kind::duration, "60s",
     "Time after the deadline before a finished decision is compacted; fixed at cluster bootstrap",
     [](C& c) -> Target { return &c.transactions.grace_period_ms; }, second, 24 * hour},
    {"transactions.max_branches", Kind::count, "256", "Maximum number of branches per transaction",
     [](C& c) -> Target { return &c.transactions.max_branches; }, 1, 4096},
    {"transactions.max_resources", Kind::count, "65536",
     "Maximum number of distinct resources in use; memory.budget may lower it",
     [](C& c) -> Target { return &c.transactions.max_resources; }, 1, million},

    {"delivery.default_policy", Kind::choice, "round_robin",
     "Load-balancing policy for the instances of a resource; `delivery.policy.RESOURCE` overrides it",
     [](C& c) -> Target { return &c.delivery.default_policy; }, 0, 0, policies},
    {"delivery.max_backoff", Kind::duration, "30s", "Maximum backoff before a failed command is retried",
     [](C& c) -> Target { return &c.delivery.max_backoff_ms; }, 50, hour},
    {"delivery.report_timeout", Kind::duration, "5s",
     "Time to wait for a command's result before redelivering it",
     [](C& c) -> Target { return &c.delivery.report_timeout_ms; }, 100, hour},
    {"delivery.max_in_flight", Kind::count, "10000", "Maximum number of in-flight commands per session",
     [](C& c) -> Target { return &c.delivery.max_in_flight; }, 1, million},

    {"sessions.timeout", Kind::duration, "10s", "Idle time after which a session expires",
     [](C& c) -> Target { return &c.sessions.timeout_ms; }, second, hour},
    {"sessions.max_sessions", Kind::count, "10000",
     "Maximum number of sessions; a session counts once more for every 100 resources that it serves; "
     "memory.budget may lower it",
     [](C& c) -> Target { return &c.sessions.max_sessions; }, 1, million},

    {"sagas.allowed_hosts", Kind::string, "",
     "Hosts that HTTP steps may call, such as flights,hotels:8080; --dev also allows the local machine",
     [](C& c) -> Target { return &c.sagas.allowed_hosts; }},
    {"sagas.allowed_headers", Kind::string, "",
     "Headers that HTTP steps may send to those hosts besides the standard ones, such as x-tenant,x-region",
     [](C& c) -> Target { return &c.sagas.allowed_headers; }},
    {"sagas.http_timeout", Kind::duration, "30s", "Default timeout for the request of an HTTP step",
     [](C& c) -> Target { return &c.sagas.http_timeout_ms; }, 10, hour},
    {"sagas.max_concurrent_requests", Kind::count, "1000",
     "Maximum number of concurrent HTTP step requests per host or named service",
     [](C& c) -> Target { return &c.sagas.max_concurrent_requests; }, 1, max_request_concurrency},
    {"locks.max_requests", Kind::count, "100000",
     "Maximum number of held and waiting lock requests; one lease may use at most as many as remain free",
     [](C& c) -> Target { return &c.locks.max_requests; }, 1, 1'000'000},
    {"locks.max_leases", Kind::count, "10000",
     "Maximum number of leases; each process that uses named locks has one",
     [](C& c) -> Target { return &c.locks.max_leases; }, 1, 1'000'000},

    {"history.max_bytes", Kind::size, "1GiB",
     "Disk space for the history, half of it for commits; 0 disables the history",
     [](C& c) -> Target { return &c.history.max_bytes; }, 0, 1024 * gib},
    {"history.retention", Kind::duration, "720h", "Retention period of history entries",
     [](C& c) -> Target { return &c.history.retention_ms; }, minute, 100'000 * hour},
    {"history.recent_bytes", Kind::size, "32MiB",
     "Memory for the lists of recently finished transactions and sagas; memory.budget may lower it",
     [](C& c) -> Target { return &c.history.recent_bytes; }, 4 * mib, gib},

    {"backup.max_age", Kind::duration, "0s",
     "Time without a successful `vow backup save` after which the cluster reports a finding; 0s disables it",
     [](C& c) -> Target { return &c.backup.max_age_ms; }, 0, 100'000 * hour},

    {"auth.admins", Kind::string, "",
     "Comma-separated names of the client certificates that have the admin role without a grant",
     [](C& c) -> Target { return &c.auth.admins; }},
    {"audit.file", Kind::string, "", "File for the audit log; defaults to the server log",
     [](C& c) -> Target { return &c.audit.file; }},

    {"memory.budget", Kind::size, "0",
     "Memory that the node may use, at least 512MiB; 0 selects the container's memory limit, or else half of "
     "the physical memory",
     [](C& c) -> Target { return &c.memory.budget_bytes; }, 0, 16'384 * gib},
};

}  // namespace

std::span<const Key> config_keys() { return keys; }

const Key* find_key(std::string_view name) {
  const auto it = std::ranges::find(keys, name, &Key::name);
  return it == std::end(keys) ? nullptr : it;
}

std::string_view policy_key_resource(std::string_view name) {
  constexpr std::string_view prefix = "delivery.policy.";
  return name.starts_with(prefix) ? name.substr(prefix.size()) : std::string_view();
}

std::string flag_name(std::string_view key) { return fmt::format("--{}", key); }

std::string to_toml(const std::string& key, const std::string& value) {
  if (const std::string_view resource = policy_key_resource(key); !resource.empty())
    return fmt::format("delivery.policy.{} = {}", toml_string(std::string(resource)), toml_string(value));
  if (is_service_key(key)) return fmt::format("{} = {}", key, toml_string(value));

  const Kind kind = find_key(key)->kind;
  if (kind == Kind::boolean) return fmt::format("{} = {}", key, value);
  if (kind == Kind::count) return fmt::format("{} = {}", key, parse_number(value).value());
  if (kind != Kind::addresses) return fmt::format("{} = {}", key, toml_string(value));

  const std::vector<Endpoint> addresses = parse_endpoints(value).value();
  std::vector<std::string> elements;
  for (const Endpoint& address : addresses) elements.push_back(toml_string(to_string(address)));
  return fmt::format("{} = [{}]", key, fmt::join(elements, ", "));
}

}  // namespace vow::config
