#include "coordinator/cli/config/config_keys.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "coordinator/common/base/units.h"

namespace vow::cli {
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
constexpr std::string_view levels[] = {"info", "warning", "error"};

// The last members are bounds, then choices.
const Key keys[] = {
    {"node.data", Kind::text, "", "directory for this node's data, on a disk that survives restarts",
     [](C& c) -> Target { return &c.node.data; }},
    {"node.name", Kind::text, "", "display name in logs and in the member list; at most 128 bytes",
     [](C& c) -> Target { return &c.node.name; }},

    {"client.listen", Kind::address, "127.0.0.1:7400", "address at which clients and participants connect",
     [](C& c) -> Target { return &c.client.listen; }},
    {"client.advertise", Kind::address, "", "address that clients are told to use; empty: client.listen",
     [](C& c) -> Target { return &c.client.advertise; }},
    {"client.threads", Kind::count, "2", "threads that read and write clients' connections",
     [](C& c) -> Target { return &c.client.threads; }, 1, 64},
    {"client.operators", Kind::yes_no, "false",
     "accept changes by operators on this port too, not only by HTTP",
     [](C& c) -> Target { return &c.client.operators; }},
    {"client.connections_max", Kind::count, "10000", "connections at a time; further ones are closed at once",
     [](C& c) -> Target { return &c.client.connections_max; }, 1, million},
    {"client.frame_bytes_max", Kind::size, "4MiB", "largest request; a larger one closes its connection",
     [](C& c) -> Target { return &c.client.frame_bytes_max; }, 4 * kib, 64 * mib},

    {"peer.listen", Kind::address, "127.0.0.1:7401", "address at which the other members connect",
     [](C& c) -> Target { return &c.peer.listen; }},
    {"peer.advertise", Kind::address, "",
     "address that the other members are told to use; empty: peer.listen",
     [](C& c) -> Target { return &c.peer.advertise; }},

    {"http.listen", Kind::address, "127.0.0.1:7480",
     "address for health checks, metrics, REST and the `vow` command line",
     [](C& c) -> Target { return &c.http.listen; }},
    {"http.advertise", Kind::address, "", "address that others are told to use; empty: http.listen",
     [](C& c) -> Target { return &c.http.advertise; }},
    {"http.connections_max", Kind::count, "10000",
     "connections at a time; beyond that, idle ones are closed for new ones",
     [](C& c) -> Target { return &c.http.connections_max; }, 1, million},

    {"cluster.initial", Kind::addresses, "",
     "peer addresses of all founding members, the same on each; empty: a single node",
     [](C& c) -> Target { return &c.cluster.initial; }},
    {"cluster.join", Kind::yes_no, "false", "wait to be added to a running cluster (`vow cluster add`)",
     [](C& c) -> Target { return &c.cluster.join; }},

    {"raft.tick", Kind::duration, "50ms", "the time unit of the other raft settings",
     [](C& c) -> Target { return &c.raft.tick_ms; }, 1, 10 * second},
    {"raft.election_ticks", Kind::count, "10",
     "a follower calls an election after so many ticks without a leader, at random up to twice as many",
     [](C& c) -> Target { return &c.raft.election_ticks; }, 3, 1000},
    {"raft.heartbeat_ticks", Kind::count, "1",
     "ticks between heartbeats of the leader; less than half of election_ticks",
     [](C& c) -> Target { return &c.raft.heartbeat_ticks; }, 1, 100},
    {"raft.write_ticks", Kind::count, "40",
     "a leader hands over if its disk completes no write for so many ticks",
     [](C& c) -> Target { return &c.raft.write_ticks; }, 10, 10'000},

    {"log.snapshot_entries", Kind::count, "100000", "a snapshot is taken after so many log entries",
     [](C& c) -> Target { return &c.log.snapshot_entries; }, 100, 100 * million},
    {"log.snapshot_bytes", Kind::size, "64MiB", "a snapshot is also taken after so much log",
     [](C& c) -> Target { return &c.log.snapshot_bytes; }, 64 * kib, 16 * gib},
    {"log.keep_entries", Kind::count, "10000",
     "log entries that a snapshot leaves in place, for slow followers",
     [](C& c) -> Target { return &c.log.keep_entries; }, 0, 100 * million},
    {"log.level", Kind::choice, "info", "lowest severity of messages that are logged",
     [](C& c) -> Target { return &c.log.level; }, 0, 0, levels},
    {"log.dir", Kind::text, "", "directory for log files; empty: standard error",
     [](C& c) -> Target { return &c.log.dir; }},

    {"transactions.timeout_default", Kind::duration, "60s", "time-out of transactions that set none",
     [](C& c) -> Target { return &c.transactions.timeout_default_ms; }, second, 72 * hour},
    {"transactions.timeout_max", Kind::duration, "24h", "longest time-out that a transaction may have",
     [](C& c) -> Target { return &c.transactions.timeout_max_ms; }, second, 72 * hour},
    {"transactions.grace", Kind::duration, "60s",
     "how long after its deadline a finished decision is kept in full; fixed when the cell is founded",
     [](C& c) -> Target { return &c.transactions.grace_ms; }, second, 24 * hour},
    {"transactions.open_max", Kind::count, "200000",
     "undecided transactions at a time; further ones are refused as overloaded",
     [](C& c) -> Target { return &c.transactions.open_max; }, 1, 100 * million},
    {"transactions.marks_max", Kind::count, "1000000",
     "rolled back transactions that are remembered until their deadline; a session that has too many of them "
     "is ended up to that moment",
     [](C& c) -> Target { return &c.transactions.marks_max; }, 1, 100 * million},
    {"transactions.decisions_max", Kind::count, "20000000",
     "committed transactions on record, until their deadline and the grace; one session may use as much as "
     "it leaves free",
     [](C& c) -> Target { return &c.transactions.decisions_max; }, 1, 1000 * million},
    {"transactions.undelivered_max", Kind::count, "4000000",
     "committed transactions that a participant has not confirmed yet",
     [](C& c) -> Target { return &c.transactions.undelivered_max; }, 1, 100 * million},
    {"transactions.branches_max", Kind::count, "256", "branches of one transaction",
     [](C& c) -> Target { return &c.transactions.branches_max; }, 1, 4096},
    {"transactions.resources_max", Kind::count, "65536", "different resources in use at once",
     [](C& c) -> Target { return &c.transactions.resources_max; }, 1, million},

    {"delivery.policy", Kind::choice, "round_robin",
     "how to choose an instance of a resource for a command; `delivery.policy.RESOURCE` for one resource",
     [](C& c) -> Target { return &c.delivery.policy; }, 0, 0, policies},
    {"delivery.backlog_max", Kind::count, "1000000",
     "commands that wait for one resource; beyond that, votes for it are refused as overloaded",
     [](C& c) -> Target { return &c.delivery.backlog_max; }, 1, 100 * million},
    {"delivery.backoff_max", Kind::duration, "30s", "the longest pause before a failed command is repeated",
     [](C& c) -> Target { return &c.delivery.backoff_max_ms; }, 50, hour},
    {"delivery.report_timeout", Kind::duration, "5s",
     "a command is repeated if no result is reported for so long",
     [](C& c) -> Target { return &c.delivery.report_timeout_ms; }, 100, hour},
    {"delivery.in_flight_max", Kind::count, "10000", "commands that one session may work on at a time",
     [](C& c) -> Target { return &c.delivery.in_flight_max; }, 1, million},

    {"sessions.expires_after", Kind::duration, "10s", "a session that is silent for so long ends",
     [](C& c) -> Target { return &c.sessions.expires_after_ms; }, second, hour},
    {"sessions.max", Kind::count, "10000", "sessions at a time",
     [](C& c) -> Target { return &c.sessions.max; }, 1, million},

    {"sagas.bytes_max", Kind::size, "1GiB",
     "memory for the definitions, inputs and outputs of all sagas that run. Sagas that wait for one service, "
     "or were "
     "begun by one client, may take as much of it as they leave free; beyond that, none of these begins",
     [](C& c) -> Target { return &c.sagas.bytes_max; }, mib, 64 * gib},
    {"sagas.http_hosts", Kind::text, "",
     "hosts to which sagas may send steps by HTTP, such as flights,hotels:8080; with --dev also this machine",
     [](C& c) -> Target { return &c.sagas.http_hosts; }},
    {"sagas.http_timeout", Kind::duration, "30s", "how long a service may take to answer such a request",
     [](C& c) -> Target { return &c.sagas.http_timeout_ms; }, 10, hour},
    {"sagas.http_at_once_max", Kind::count, "1000", "such requests at a time, to one host",
     [](C& c) -> Target { return &c.sagas.http_at_once_max; }, 1, 100'000},
    {"locks.requests_max", Kind::count, "100000",
     "named locks that are held or waited for. One lease may have as many as are left for the others",
     [](C& c) -> Target { return &c.locks.requests_max; }, 1, 1'000'000},
    {"locks.leases_max", Kind::count, "10000", "leases: each process that takes named locks has one",
     [](C& c) -> Target { return &c.locks.leases_max; }, 1, 1'000'000},

    {"history.bytes_max", Kind::size, "1GiB",
     "room on the disk for what has ended; commits, which are many, get half of it. 0: no history is kept",
     [](C& c) -> Target { return &c.history.bytes_max; }, 0, 1024 * gib},
    {"history.keep", Kind::duration, "720h", "what ended longer ago is removed from the history",
     [](C& c) -> Target { return &c.history.keep_ms; }, minute, 100'000 * hour},

    {"memory.committed_bits", Kind::size, "64MiB",
     "memory for the committed bits of dropped decisions; when it is full, the oldest are forgotten",
     [](C& c) -> Target { return &c.memory.committed_bits_bytes; }, mib, 64 * gib},
};

std::string bounds_in_words(const Key& key, std::string (*format)(std::uint64_t)) {
  if (key.most == std::numeric_limits<std::uint64_t>::max())
    return fmt::format("at least {}", format(key.least));
  return fmt::format("{} to {}", format(key.least), format(key.most));
}

std::string plain(std::uint64_t number) { return std::to_string(number); }

bool assign_number(const Key& key, std::optional<std::uint64_t> number, Target target) {
  if (!number || *number < key.least || *number > key.most) return false;
  *std::get<std::uint64_t*>(target) = *number;
  return true;
}

bool assign_yes_no(std::string_view text, Target target) {
  if (text != "true" && text != "false") return false;
  *std::get<bool*>(target) = text == "true";
  return true;
}

// An address may be left empty where empty is the default.
bool assign_address(const Key& key, std::string_view text, Target target) {
  const auto endpoint = text.empty() && key.fallback.empty() ? Endpoint() : parse_endpoint(text);
  if (!endpoint) return false;
  *std::get<Endpoint*>(target) = *endpoint;
  return true;
}

bool assign_addresses(std::string_view text, Target target) {
  const auto endpoints = parse_endpoints(text);
  if (!endpoints) return false;
  *std::get<std::vector<Endpoint>*>(target) = *endpoints;
  return true;
}

}  // namespace

std::span<const Key> config_keys() { return keys; }

const Key* find_key(std::string_view name) {
  const auto at =
      std::find_if(std::begin(keys), std::end(keys), [&](const Key& key) { return key.name == name; });
  return at == std::end(keys) ? nullptr : at;
}

std::string_view resource_of_policy_key(std::string_view name) {
  constexpr std::string_view prefix = "delivery.policy.";
  return name.substr(0, prefix.size()) == prefix ? name.substr(prefix.size()) : std::string_view();
}

std::string flag_of(std::string_view key) { return fmt::format("--{}", key); }

std::string variable_of(std::string_view key) {
  std::string variable = "VOW_";
  for (const char c : key)
    variable += c == '.' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

bool assign(const Key& key, std::string_view text, Target target) {
  switch (key.kind) {
    case Kind::text:
      *std::get<std::string*>(target) = text;
      return true;
    case Kind::yes_no:
      return assign_yes_no(text, target);
    case Kind::count:
      return assign_number(key, parse_number(text), target);
    case Kind::size:
      return assign_number(key, parse_size_bytes(text), target);
    case Kind::duration:
      return assign_number(key, parse_duration_ms(text), target);
    case Kind::address:
      return assign_address(key, text, target);
    case Kind::addresses:
      return assign_addresses(text, target);
    case Kind::choice:
      if (std::find(key.choices.begin(), key.choices.end(), text) == key.choices.end()) return false;
      *std::get<std::string*>(target) = text;
      return true;
  }
  return false;
}

std::string allowed(const Key& key) {
  switch (key.kind) {
    case Kind::text:
      return "text";
    case Kind::yes_no:
      return "true or false";
    case Kind::count:
      return "a whole number, " + bounds_in_words(key, plain);
    case Kind::size:
      return "a size such as 64MB or 1GiB, " + bounds_in_words(key, format_size);
    case Kind::duration:
      return "a duration such as 250ms, 10s or 2h, " + bounds_in_words(key, format_duration);
    case Kind::address:
      return "an address such as 127.0.0.1:7400 or [::1]:7400";
    case Kind::addresses:
      return "addresses such as a:7401,b:7401,c:7401";
    case Kind::choice:
      return fmt::format("one of {}", fmt::join(key.choices, ", "));
  }
  return {};
}

}  // namespace vow::cli
