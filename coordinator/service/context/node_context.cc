#include "coordinator/service/context/node_context.h"

#include <fmt/format.h>

namespace vow::services {

Problem NodeContext::not_leading() const {
  if (draining) return {Problem::Code::not_ready, "this node is shutting down; ask another", {}};
  const std::string leader = this->leader().client;
  if (!leader.empty()) {
    return {Problem::Code::ask_leader, fmt::format("this node does not lead; the node at {} does", leader),
            leader};
  }
  return {Problem::Code::not_ready,
          "no node is known to lead at this moment: an election takes a second or two, if a majority is up",
          {}};
}

MemberAddresses NodeContext::leader() const {
  const auto at = machine().members().find(node->raft().leadership().leader);
  return at == machine().members().end() ? MemberAddresses() : at->second;
}

}  // namespace vow::services
