#include "coordinator/cli/config/config.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "coordinator/cli/config/config_keys.h"
#include "coordinator/cli/errors/did_you_mean.h"
#include "coordinator/common/base/strings.h"
#include "coordinator/state/machine/members.h"

namespace vow::cli {
namespace {

std::vector<std::string> key_names() {
  std::vector<std::string> names;
  for (const Key& key : config_keys()) names.emplace_back(key.name);
  return names;
}

bool starts_with(std::string_view text, std::string_view prefix) {
  return text.substr(0, prefix.size()) == prefix;
}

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

bool is_in_a_section_of_ours(std::string_view variable) {
  return std::any_of(config_keys().begin(), config_keys().end(), [&](const Key& key) {
    return starts_with(variable, variable_of(key.name.substr(0, key.name.find('.'))) + "_");
  });
}

Complaint unknown_key(const Given& given) {
  return {
      fmt::format("unknown setting {}", given.key), given.origin, "",
      fmt::format("Did you mean {}? See docs/configuration.md.", nearest(given.key, key_names())),
      "VOW-1002"};
}

Complaint bad_value(const Key& key, const Given& given) {
  return {fmt::format("invalid {} value '{}'", given.key, given.value), given.origin,
          fmt::format("expected {}", allowed(key)), fmt::format("The default is '{}'.", key.fallback),
          "VOW-1003"};
}

// Stores a per-resource policy, which has no entry in config_keys().
std::optional<Complaint> take_policy(const Given& given, std::string_view resource,
                                     server::ServeConfig& config) {
  const Key& key = *find_key("delivery.default_policy");
  std::string policy;
  if (!assign(key, given.value, &policy)) return bad_value(key, given);
  config.delivery.policy_of[std::string(resource)] = policy;
  return std::nullopt;
}

Complaint contradiction(std::string what, std::string why, std::string todo) {
  return {std::move(what), "", std::move(why), std::move(todo), "VOW-1004"};
}

void must_be_dialled(const char* section, const Endpoint& address, std::vector<Complaint>& found) {
  if (!address.is_any()) return;
  found.push_back(contradiction(
      fmt::format("{}.advertise is not set", section),
      fmt::format("{}.listen is {}, which other members cannot connect to", section, to_string(address)),
      fmt::format("Set {}.advertise to the address at which others reach this node.", section)));
}

}  // namespace

ParsedFile given_by(const Environment& environment) {
  std::map<std::string, std::string, std::less<>> key_of;
  for (const Key& key : config_keys()) key_of[variable_of(key.name)] = key.name;
  std::vector<std::string> variables;
  for (const auto& [variable, key] : key_of) variables.push_back(variable);

  ParsedFile parsed;
  for (const auto& [variable, value] : environment) {
    if (const auto at = key_of.find(variable); at != key_of.end()) {
      parsed.given.push_back({at->second, value, variable});
      continue;
    }
    if (!starts_with(variable, "VOW_") || is_from_kubernetes(variable)) continue;
    const std::string meant = nearest(variable, variables);
    if (!is_in_a_section_of_ours(variable) && edits_between(variable, meant) > 2) continue;
    parsed.complaints.push_back({fmt::format("unknown environment variable {}", variable), "environment", "",
                                 fmt::format("Did you mean {}? If not, unset it.", meant), "VOW-1002"});
  }
  return parsed;
}

Result<EffectiveConfig, std::vector<Complaint>> resolve(const std::vector<Given>& given) {
  std::vector<Complaint> complaints;
  std::map<std::string, Given> in_force;  // later settings override earlier ones
  for (const Given& each : given) {
    if (find_key(each.key) == nullptr && resource_of_policy_key(each.key).empty())
      complaints.push_back(unknown_key(each));
    else
      in_force.insert_or_assign(each.key, each);
  }

  EffectiveConfig effective;
  for (const Key& key : config_keys()) {
    const auto at = in_force.find(std::string(key.name));
    const Given chosen = at != in_force.end()
                             ? at->second
                             : Given{std::string(key.name), std::string(key.fallback), "default"};
    if (!assign(key, chosen.value, key.target(effective.config)))
      complaints.push_back(bad_value(key, chosen));
    effective.settings.push_back({chosen.key, chosen.value, chosen.origin});
  }
  for (const auto& [name, chosen] : in_force) {
    const std::string_view resource = resource_of_policy_key(name);
    if (resource.empty()) continue;
    if (auto complaint = take_policy(chosen, resource, effective.config)) complaints.push_back(*complaint);
    effective.settings.push_back({chosen.key, chosen.value, chosen.origin});
  }

  server::ServeConfig& config = effective.config;
  if (!config.client.advertise.is_set()) config.client.advertise = config.client.listen;
  if (!config.peer.advertise.is_set()) config.peer.advertise = config.peer.listen;
  if (!config.http.advertise.is_set()) config.http.advertise = config.http.listen;
  if (complaints.empty()) complaints = contradictions(config);
  if (!complaints.empty()) return Failure{complaints};
  return effective;
}

std::vector<Complaint> contradictions(const server::ServeConfig& config) {
  std::vector<Complaint> found;
  if (config.node.name.size() > machine::max_member_name_bytes) {
    found.push_back(contradiction(fmt::format("node.name is {} bytes long", config.node.name.size()),
                                  fmt::format("the limit is {} bytes", machine::max_member_name_bytes),
                                  "Choose a shorter name."));
  }
  if (config.raft.heartbeat_ticks * 2 >= config.raft.election_ticks) {
    found.push_back(contradiction(
        fmt::format("raft.heartbeat_ticks {} is too large for raft.election_ticks {}",
                    config.raft.heartbeat_ticks, config.raft.election_ticks),
        "a single late heartbeat would trigger an election", "Set it to less than half of raft.election_ticks."));
  }
  if (config.transactions.timeout_default_ms > config.transactions.timeout_max_ms) {
    found.push_back(contradiction("transactions.timeout_default is longer than transactions.timeout_max",
                                  "every transaction that uses the default timeout would be rejected",
                                  "Raise the maximum or lower the default."));
  }
  const auto& initial = config.cluster.initial;
  if (config.cluster.join && !initial.empty()) {
    found.push_back(contradiction("cluster.join and cluster.initial are mutually exclusive",
                                  "a node either bootstraps a new cluster or joins an existing one",
                                  "Set cluster.initial on the initial members and cluster.join on nodes added later."));
  }
  if (config.cluster.join || initial.size() > 1) {
    must_be_dialled("client", config.client.advertise, found);
    must_be_dialled("peer", config.peer.advertise, found);
    must_be_dialled("http", config.http.advertise, found);
  }
  if (!initial.empty() && std::find(initial.begin(), initial.end(), config.peer.advertise) == initial.end()) {
    found.push_back(contradiction("cluster.initial does not include this node",
                                  fmt::format("its peer address {} is not in {}",
                                              to_string(config.peer.advertise), to_string(initial)),
                                  "Set peer.advertise to this node's address exactly as it appears in the list."));
  }
  return found;
}

}  // namespace vow::cli
