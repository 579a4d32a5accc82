#include "coordinator/service/context/node_context.h"

#include <fmt/format.h>

namespace vow::services {

Problem NodeContext::not_leading() const {
  if (draining) return {Problem::Code::not_ready, "this node is shutting down; use another node", {}};
  const std::string leader = this->leader().client;
  if (!leader.empty()) {
    return {Problem::Code::ask_leader, fmt::format("this node is not the leader; the leader is at {}", leader),
            leader};
  }
  return {Problem::Code::not_ready,
          "no leader is known; an election takes a few seconds if a majority of the nodes is up",
          {}};
}

MemberAddresses NodeContext::leader() const {
  const auto at = machine().members().find(node->raft().leadership().leader);
  return at == machine().members().end() ? MemberAddresses() : at->second;
}

}  // namespace vow::services
