// The rules that derive membership changes from the declared peer addresses. PURE.
//
//                 admit                promote, or replace a silent voter
//    empty node ─────────▶ learner ───────────────────────────────────────▶ voter
//                             │    ◀───────────────────────────────────────   │
//                             │          declared as a standby                │
//                             └───────────────▶ removed ◀─────────────────────┘
//                                        undeclared, or replaced
#pragma once

#include <span>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "coordinator/raft/configuration.h"
#include "coordinator/state/machine/members.h"

namespace vow::services {

// The leader's view of one member.
struct MemberState {
  enum class Health : std::uint8_t {
    silent,       // has not responded for cluster.replace_after
    unreachable,  // has not responded for an election timeout
    behind,       // responds, but is not receiving the latest entries yet
    healthy,
  };

  NodeId node;
  std::string address;
  bool is_voter = false;
  Health health = Health::healthy;
  bool is_leader = false;

  [[nodiscard]] bool responds() const { return health >= Health::behind; }
};

struct MembershipChange {
  raft::Membership target;
  std::string description;  // for the log
};

struct JoinRequest {
  NodeId node;
  std::string address;
  bool is_verified = false;  // a node certificate covers the address, or an admin has confirmed it
};

struct JoinError {
  std::string message;
  bool is_transient = false;  // the same request may succeed without an admin action
};

// Returns the change that adds the node as a learner. The node must not be a member.
[[nodiscard]] Result<MembershipChange, JoinError> plan_admission(const machine::Roster& roster,
                                                                 std::span<const MemberState> members,
                                                                 const JoinRequest& request);

// Returns the changes that are safe now, the most urgent first. They are alternatives: after one, the caller
// plans again.
[[nodiscard]] std::vector<MembershipChange> plan_changes(const machine::DeclareMembers& declared,
                                                         std::span<const MemberState> members);

// Describes each difference between the declared and the actual members.
[[nodiscard]] std::vector<std::string> describe_differences(const machine::DeclareMembers& declared,
                                                            std::span<const MemberState> members);

}  // namespace vow::services
