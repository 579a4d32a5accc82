#include "coordinator/service/context/node_context.h"

#include <fmt/format.h>

namespace vow::services {

Error NodeContext::not_leader_error() const {
  if (draining) return {Error::Code::not_ready, "this node is shutting down; use another node", {}};

  const std::string leader = this->leader().client;
  if (!leader.empty()) {
    return {Error::Code::not_leader, fmt::format("this node is not the leader; the leader is at {}", leader),
            leader};
  }

  return {Error::Code::not_ready,
          "no leader is known; an election takes a few seconds if a majority of the nodes is up",
          {}};
}

MemberAddresses NodeContext::leader() const {
  const auto it = machine().members().find(node->raft().leadership().leader);
  return it == machine().members().end() ? MemberAddresses() : it->second;
}

}  // namespace vow::services
