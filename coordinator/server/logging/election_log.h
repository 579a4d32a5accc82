// Log messages about leader changes.
#pragma once

#include <string>
#include <utility>

#include "common/process/log.h"
#include "coordinator/raft/raft.h"
#include "coordinator/state/machine/members.h"

namespace vow::server {

// An observer that logs one line when a term gets or loses its leader. It derives the cause from the roles
// through which the local node passes (raft/roles.h), so the lines of the old and the new leader are the most
// specific.
class ElectionLog {
 public:
  ElectionLog(NodeId self, Log log) : self_(self), log_(std::move(log)) {}

  // Call it after each iteration of the loop.
  void observe(const raft::Raft& raft, const machine::Members& members);

 private:
  [[nodiscard]] std::string election_cause(const raft::Leadership& current) const;
  [[nodiscard]] std::string loss_cause(const raft::Raft& raft, const machine::Members& members) const;

  const NodeId self_;
  const Log log_;
  raft::Leadership previous_;
  raft::Leadership last_with_leader_;
  bool has_timed_out_ = false;  // since a leader was last known
};

}  // namespace vow::server
