// Names of Raft enumerators, for traces.
#pragma once

#include "coordinator/raft/raft.h"

namespace vow::raft {

inline const char* to_string(RejectReason reason) {
  switch (reason) {
    case RejectReason::not_leader:
      return "not the leader";
    case RejectReason::transferring:
      return "a leadership transfer is in progress";
    case RejectReason::overloaded:
      return "overloaded";
    case RejectReason::not_ready:
      return "the leader is not ready yet";
    case RejectReason::change_in_progress:
      return "another membership change is in progress";
    case RejectReason::learner_behind:
      return "a new voter must first be a learner that has caught up";
    case RejectReason::version_too_old:
      return "a member does not support the required version";
    case RejectReason::invalid:
      return "invalid membership";
    case RejectReason::unchanged:
      return "the request would change nothing";
    case RejectReason::unknown_node:
      return "not a voter of this cluster";
  }
  return "?";
}

inline const char* to_string(Role role) {
  switch (role) {
    case Role::follower:
      return "follower";
    case Role::pre_candidate:
      return "pre_candidate";
    case Role::candidate:
      return "candidate";
    case Role::leader:
      return "leader";
  }
  return "?";
}

}  // namespace vow::raft
