// Observes the members on the leader, and proposes the changes that plan.h derives. This service makes all
// changes of the Raft configuration, and starts one only when the previous one is applied.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/membership/plan.h"

namespace vow::services {

class MembershipService {
 public:
  MembershipService(std::uint64_t replace_after_ms, LeaderContext& leader)
      : replace_after_ms_(replace_after_ms), leader_(leader) {}

  void tick();
  // Replicates the declared members. Returns an error, and never calls `done`, if the lists are invalid.
  [[nodiscard]] Result<void, std::string> declare(machine::DeclareMembers declared,
                                                  node::CommandCallback done);
  // Starts to add the node as a learner, and calls `done` once its address is replicated. Returns an error,
  // and never calls `done`, if the node is not admitted.
  [[nodiscard]] Result<void, JoinError> admit(const JoinRequest& request, node::CommandCallback done);

  // Describes each difference between the declared and the actual members.
  [[nodiscard]] std::vector<std::string> differences() const;
  // Returns the time for which there have been differences in this term.
  [[nodiscard]] std::uint64_t diverged_for_ms() const {
    return leader_.monotonic_ms() - diverged_at_ms_.value_or(leader_.monotonic_ms());
  }

 private:
  [[nodiscard]] std::vector<MemberState> observe() const;
  [[nodiscard]] bool is_idle() const;
  // Returns a former member whose removal is not replicated yet.
  [[nodiscard]] std::optional<NodeId> find_departed() const;
  // Returns false if Raft rejects the change.
  [[nodiscard]] bool start(const MembershipChange& change);
  void submit(const machine::Command& command, node::CommandCallback done);

  const std::uint64_t replace_after_ms_;
  LeaderContext& leader_;
  std::map<NodeId, std::uint64_t> silent_since_ms_;  // a new leader starts to count again
  std::size_t pending_commands_ = 0;
  std::optional<std::uint64_t> diverged_at_ms_;
};

}  // namespace vow::services
