#include "coordinator/server/config/config.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/errors/codes.h"
#include "common/errors/did_you_mean.h"
#include "common/net/network.h"
#include "common/net/socket.h"
#include "common/process/service_settings.h"
#include "coordinator/server/config/config_keys.h"
#include "coordinator/server/config/memory_limit.h"
#include "coordinator/server/console_links.h"
#include "coordinator/state/machine/members.h"

namespace vow::config {
namespace {

// Matches NAME_SERVICE_HOST, NAME_PORT, NAME_PORT_7400_TCP_ADDR and so on, which Kubernetes sets for every
// service in the namespace.
bool is_from_kubernetes(std::string_view variable) {
  if (variable.find("_SERVICE_HOST") != std::string_view::npos) return true;
  if (variable.find("_SERVICE_PORT") != std::string_view::npos) return true;

  const std::size_t port = variable.find("_PORT");
  if (port == std::string_view::npos) return false;
  const std::string_view rest = variable.substr(port + 5);
  return rest.empty() || (rest.size() > 1 && rest[0] == '_' && rest[1] >= '0' && rest[1] <= '9');
}

bool has_section_prefix(std::string_view variable) {
  return std::ranges::any_of(config_keys(), [&](const Key& key) {
    return variable.starts_with(variable_name(key.name.substr(0, key.name.find('.'))) + "_");
  });
}

Diagnostic unknown_key(const RawSetting& setting) {
  std::vector<std::string> names;
  for (const Key& key : config_keys()) names.emplace_back(key.name);
  return {fmt::format("unknown setting {}", setting.key), setting.origin, "",
          fmt::format("Did you mean {}? See docs/reference/configuration.md.", nearest(setting.key, names)),
          codes::invalid_configuration};
}

Diagnostic invalid_value(const Key& key, const RawSetting& setting) {
  return {fmt::format("invalid {} value '{}'", setting.key, setting.value), setting.origin,
          fmt::format("expected {}", allowed_values(key.type())),
          fmt::format("The default is '{}'.", key.default_value), codes::invalid_configuration};
}

Diagnostic conflict_error(std::string message, std::string cause, std::string remedy) {
  return {std::move(message), "", std::move(cause), std::move(remedy), codes::invalid_configuration};
}

void require_dialable(const char* section, const Endpoint& address, std::vector<Diagnostic>& errors) {
  if (!address.is_wildcard()) return;
  errors.push_back(conflict_error(
      fmt::format("{}.advertise is not set", section),
      fmt::format("{}.listen is {}, which other members cannot connect to", section, to_string(address)),
      fmt::format("Set {}.advertise to the address at which others reach this node.", section)));
}

void check_security(const server::ServeConfig& config, std::vector<Diagnostic>& errors) {
  const auto& tls = config.tls;
  const bool is_incomplete =
      tls.is_enabled() == tls.ca_file.empty() || tls.is_enabled() == tls.key_file.empty();
  if (is_incomplete) {
    errors.push_back(conflict_error("the TLS settings are incomplete", "",
                                    "Set all of tls.ca_file, tls.cert_file and tls.key_file."));
    return;
  }
  if (tls.is_enabled() && config.node.insecure) {
    errors.push_back(conflict_error("node.insecure and tls.cert_file are mutually exclusive",
                                    "TLS always enables authentication", "Remove --insecure."));
  }
  if (tls.is_enabled() || config.node.insecure) return;

  // All ports have the same remedy, so one error is enough.
  for (const auto& [key, listen] :
       {std::pair("client.listen", config.client.listen), std::pair("peer.listen", config.peer.listen),
        std::pair("http.listen", config.http.listen)}) {
    if (net::is_loopback(listen.host)) continue;
    errors.push_back({fmt::format("cannot listen on {} without TLS", to_string(listen)), key,
                      "anyone who reaches the port could commit, roll back and resolve transactions",
                      "Run `vow cert create-ca`, `vow cert create-node HOST...` and `vow cert create-client "
                      "admin`, and add the flags that they print. On an isolated network, add --insecure "
                      "instead.",
                      codes::listener_without_access_control});
    return;
  }
}

void check_seata(const server::ServeConfig& config, std::vector<Diagnostic>& errors) {
  const auto& seata = config.seata;
  if (const auto networks = net::parse_networks(seata.allow); !networks) {
    errors.push_back({fmt::format("invalid seata.allow value '{}'", seata.allow), "", networks.error(),
                      "List networks such as 10.0.0.0/8,fd00::/8.", codes::invalid_configuration});
  }

  if (seata.tls && !config.tls.is_enabled()) {
    errors.push_back(conflict_error("seata.tls needs the node's certificate", "",
                                    "Set tls.ca_file, tls.cert_file and tls.key_file."));
  }
  if (seata.metadata_listen.is_set() && !seata.listen.is_set()) {
    errors.push_back(conflict_error("seata.metadata_listen is set, but seata.listen is not",
                                    "the metadata would name no address", "Set seata.listen."));
  }
  if (seata.listen.is_set() && config.client.max_frame_bytes < (1u << 20)) {
    errors.push_back(conflict_error("client.max_frame_bytes is too small for seata.listen",
                                    "followers forward Seata branches to the leader's client port",
                                    "Set it to at least 1MiB."));
  }
  if (seata.metadata_listen.is_set()) require_dialable("seata", seata.advertise, errors);

  // Require an allow list on every port that other hosts can reach without TLS. The metadata port needs one
  // even with seata.tls.
  const auto require_allow = [&](const char* key, const Endpoint& listen) {
    if (!listen.is_set() || !seata.allow.empty() || net::is_loopback(listen.host)) return;
    errors.push_back({fmt::format("cannot listen on {} without seata.allow", to_string(listen)), key,
                      "Seata participants send no credentials, so only their network can identify them",
                      "Set seata.allow to the networks of the clients. For seata.listen, seata.tls with "
                      "client certificates is an alternative.",
                      codes::listener_without_access_control});
  };
  if (!seata.tls) require_allow("seata.listen", seata.listen);
  require_allow("seata.metadata_listen", seata.metadata_listen);
}

void set_advertised_addresses(server::ServeConfig& config) {
  if (!config.client.advertise.is_set()) config.client.advertise = config.client.listen;
  if (!config.peer.advertise.is_set()) config.peer.advertise = config.peer.listen;
  if (!config.http.advertise.is_set()) config.http.advertise = config.http.listen;

  auto& seata = config.seata;
  if (!seata.advertise.is_set()) seata.advertise = seata.listen;
  if (!seata.metadata_advertise.is_set()) seata.metadata_advertise = seata.metadata_listen;
  if (seata.metadata_advertise.is_wildcard()) seata.metadata_advertise.host = seata.advertise.host;
}

// Divides the memory budget, and lowers the settings that exceed their share.
void apply_memory_budget(EffectiveConfig& effective, std::vector<Diagnostic>& errors) {
  const auto setting = [&](std::string_view key) -> RawSetting& {
    return *std::ranges::find(effective.settings, key, &RawSetting::key);
  };

  // Determine the budget, and record the origin of a default for display.
  auto& [budget, shares] = effective.config.memory;
  if (budget == 0) {
    const MemoryLimit limit = default_memory_budget();
    budget = limit.bytes;
    setting("memory.budget") = {"memory.budget", format_size(budget), limit.origin};
  }
  if (budget < server::min_memory_budget_bytes) {
    errors.push_back({fmt::format("the memory budget of {} is too small", format_size(budget)),
                      setting("memory.budget").origin,
                      fmt::format("a node needs at least {}", format_size(server::min_memory_budget_bytes)),
                      "Raise the container's memory limit, or memory.budget if it is set.",
                      codes::memory_budget_too_small});
    return;
  }

  const bool has_seata = effective.config.seata.listen.is_set();
  shares = server::divide_memory(budget, has_seata);

  // Lower each setting to what its share can hold. Sizes are rounded down to whole MiB.
  namespace item = server::item_bytes;
  for (const auto& [name, max] :
       {std::pair("client.max_connections", shares.client_connections / item::connection),
        std::pair("http.max_connections", shares.http_connections / item::connection),
        std::pair("seata.max_connections",
                  has_seata ? shares.seata_connections / item::seata_connection : SIZE_MAX),
        std::pair("sessions.max_sessions", shares.sessions / item::session),
        std::pair("transactions.max_resources", shares.resources / item::resource),
        std::pair("history.recent_bytes", shares.recent >> 20 << 20),
        std::pair("raft.snapshot_bytes", shares.log / 4 >> 20 << 20)}) {
    const Key& key = *find_key(name);
    std::uint64_t& value = *std::get<std::uint64_t*>(key.target(effective.config));

    if (value <= max) continue;
    value = max;
    setting(name) = {name, key.kind == Kind::size ? format_size(max) : std::to_string(max), "memory.budget"};
  }
}

// Returns errors for individually valid settings that conflict.
std::vector<Diagnostic> find_conflicts(const server::ServeConfig& config) {
  std::vector<Diagnostic> errors = check_services(config.services);
  if (config.node.name.size() > machine::max_member_name_bytes) {
    errors.push_back(conflict_error(fmt::format("node.name is {} bytes long", config.node.name.size()),
                                    fmt::format("the limit is {} bytes", machine::max_member_name_bytes),
                                    "Choose a shorter name."));
  }

  if (config.raft.heartbeat_ticks * 2 >= config.raft.election_ticks) {
    errors.push_back(
        conflict_error(fmt::format("raft.heartbeat_ticks {} is too large for raft.election_ticks {}",
                                   config.raft.heartbeat_ticks, config.raft.election_ticks),
                       "a single late heartbeat would trigger an election",
                       "Set it to less than half of raft.election_ticks."));
  }
  if (config.transactions.default_timeout_ms > config.transactions.max_timeout_ms) {
    errors.push_back(conflict_error("transactions.default_timeout is longer than transactions.max_timeout",
                                    "every transaction that uses the default timeout would be rejected",
                                    "Raise the maximum or lower the default."));
  }

  // Require addresses that other members can dial, unless this is a single node.
  const auto& initial = config.cluster.initial;
  const auto is_other_node = [&](const Endpoint& endpoint) { return endpoint != config.peer.advertise; };
  if (std::ranges::any_of(initial, is_other_node)) {
    require_dialable("client", config.client.advertise, errors);
    require_dialable("peer", config.peer.advertise, errors);
    require_dialable("http", config.http.advertise, errors);
  }

  if (const auto links = server::parse_console_links(config.http.consoles); !links) {
    errors.push_back({"invalid http.consoles value", "", links.error(),
                      "List the consoles as in 17=https://vow-a.example.com,42=https://vow-b.example.com.",
                      codes::invalid_configuration});
  }

  check_security(config, errors);
  check_seata(config, errors);
  return errors;
}

using SettingsByKey = std::map<std::string, RawSetting>;

// Assigns each key of config_keys() its setting or its default.
void assign_fixed_keys(const SettingsByKey& by_key, EffectiveConfig& effective,
                       std::vector<Diagnostic>& errors) {
  for (const Key& key : config_keys()) {
    const auto it = by_key.find(std::string(key.name));
    const RawSetting chosen =
        it != by_key.end() ? it->second
                           : RawSetting{std::string(key.name), std::string(key.default_value), "default"};

    const bool is_valid = assign(key.type(), chosen.value, key.target(effective.config));
    if (!is_valid) errors.push_back(invalid_value(key, chosen));
    effective.settings.push_back(chosen);
  }
}

// Assigns the settings whose keys contain the name of a service or a resource.
void assign_named_keys(const SettingsByKey& by_key, EffectiveConfig& effective,
                       std::vector<Diagnostic>& errors) {
  for (const auto& [name, chosen] : by_key) {
    if (is_service_key(name)) {
      if (auto error = assign_service_setting(chosen, effective.config.services)) errors.push_back(*error);
      effective.settings.push_back(chosen);
    }

    const std::string_view resource = policy_key_resource(name);
    if (resource.empty()) continue;
    const Key& key = *find_key("delivery.default_policy");
    std::string& policy = effective.config.delivery.resource_policies[std::string(resource)];
    const bool is_valid = assign(key.type(), chosen.value, &policy);
    if (!is_valid) errors.push_back(invalid_value(key, chosen));
    effective.settings.push_back(chosen);
  }
}

}  // namespace

ParsedSettings settings_from_environment(const Environment& environment) {
  std::map<std::string, std::string, std::less<>> key_by_variable;
  for (const Key& key : config_keys()) key_by_variable[variable_name(key.name)] = key.name;
  std::vector<std::string> variables;
  for (const auto& [variable, key] : key_by_variable) variables.push_back(variable);

  ParsedSettings parsed;
  for (const auto& [variable, value] : environment) {
    if (const auto it = key_by_variable.find(variable); it != key_by_variable.end()) {
      parsed.settings.push_back({it->second, value, variable});
      continue;
    }
    if (!variable.starts_with("VOW_") || is_from_kubernetes(variable)) continue;
    if (variable == "VOW_CLUSTER_ID") continue;  // an option of the SDK

    // Other programs may use the prefix too, so only a likely misspelling is an error.
    const std::string suggestion = nearest(variable, variables);
    if (!has_section_prefix(variable) && edit_distance(variable, suggestion) > 2) continue;
    parsed.errors.push_back({fmt::format("unknown environment variable {}", variable), "environment", "",
                             fmt::format("Did you mean {}? If not, unset it.", suggestion),
                             codes::invalid_configuration});
  }
  return parsed;
}

Result<EffectiveConfig, std::vector<Diagnostic>> resolve(const std::vector<RawSetting>& settings) {
  std::vector<Diagnostic> errors;
  SettingsByKey by_key;  // later settings override earlier ones
  for (const RawSetting& setting : settings) {
    const bool is_known = find_key(setting.key) != nullptr || !policy_key_resource(setting.key).empty() ||
                          is_service_key(setting.key);
    if (is_known) {
      by_key.insert_or_assign(setting.key, setting);
    } else {
      errors.push_back(unknown_key(setting));
    }
  }

  EffectiveConfig effective;
  assign_fixed_keys(by_key, effective, errors);
  assign_named_keys(by_key, effective, errors);

  // Each later check assumes that the earlier ones have passed.
  server::ServeConfig& config = effective.config;
  set_advertised_addresses(config);
  if (errors.empty()) errors = find_conflicts(config);
  if (errors.empty()) apply_memory_budget(effective, errors);
  if (!errors.empty()) return Failure{errors};
  return effective;
}

}  // namespace vow::config
