// The binding of an outbox, for the subcommands that change it.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "cli/client/routing.h"
#include "cli/format/time.h"
#include "database-tools/participant_database.h"
#include "relay/outbox/binding.h"

namespace vow::cli {

// The time that a command waits for a database's synchronous standbys.
inline constexpr std::chrono::seconds replication_timeout{10};

[[nodiscard]] inline sql::BindingRows binding_rows(ParticipantDatabase& target) {
  const auto query = [&target](const std::string& statement) { return target.query(statement); };
  // A failover must not bring back the former binding after the command has reported success.
  const auto execute = [&target](const std::string& statement) {
    target.execute_replicated({statement}, replication_timeout);
    return sql::query_result();
  };
  return {query, execute, std::to_string(now_ms())};
}

// Returns the ID of the cluster that grants the relays' locks.
[[nodiscard]] inline std::uint32_t home_cluster_id(const Context& context) {
  const auto cluster =
      route_to_home(context).client().call_leader("cannot identify the cluster", calls::show_cluster);
  return static_cast<std::uint32_t>(cluster->home_cluster_id);
}

}  // namespace vow::cli
