#include "coordinator/server/logging/election_log.h"

#include <fmt/format.h>

namespace vow::server {
namespace {

std::string describe_member(NodeId node, const machine::Members& members) {
  const auto member = members.find(node);
  if (member == members.end() || member->second.name.empty()) return fmt::format("node {}", node.value());
  return fmt::format("node {} ({})", node.value(), member->second.name);
}

}  // namespace

void ElectionLog::observe(const raft::Raft& raft, const machine::Members& members) {
  const raft::Leadership current = raft.leadership();
  if (current == previous_) return;

  if (!current.leader.is_zero()) {
    log_(LogLevel::info,
         fmt::format("{} is the leader of term {}: {}", describe_member(current.leader, members),
                     current.term.value(), election_cause(current)));
    last_with_leader_ = current;
    has_timed_out_ = false;
  } else {
    // A later term means that an election is in progress, whose result follows.
    const bool is_lost = !previous_.leader.is_zero() && current.term == previous_.term;
    if (is_lost) {
      log_(LogLevel::warning,
           fmt::format("term {} has no leader: {}", current.term.value(), loss_cause(raft, members)));
    }
    has_timed_out_ = has_timed_out_ || is_lost || current.role == raft::Role::pre_candidate;
  }

  previous_ = current;
}

std::string ElectionLog::election_cause(const raft::Leadership& current) const {
  const bool is_first = last_with_leader_.leader.is_zero();
  if (current.leader != self_) {
    if (is_first) return "first contact since startup";
    if (current.term == last_with_leader_.term) return "contact was restored";
    return has_timed_out_ ? "it won the election after an election timeout"
                          : "it won an election or took over through a leadership transfer";
  }

  if (is_first) return "this node won its first election since startup";
  // Only a transfer skips the pre-vote.
  return has_timed_out_ ? "this node won the election after an election timeout"
                        : "the previous leader transferred leadership to this node";
}

std::string ElectionLog::loss_cause(const raft::Raft& raft, const machine::Members& members) const {
  if (previous_.leader != self_)
    return describe_member(previous_.leader, members) + " did not respond within the election timeout";
  if (!raft.is_writable()) return "this node stepped down because its disk is full";
  if (!raft.configuration().is_voter(self_)) return "this node stepped down because it is no longer a voter";
  return "this node stepped down because a majority of the voters did not confirm its leadership";
}

}  // namespace vow::server
