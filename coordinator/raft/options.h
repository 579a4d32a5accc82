// Options and initial state of a Raft node.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/limits.h"
#include "coordinator/raft/configuration.h"
#include "coordinator/raft/message.h"

namespace vow::raft {

// Terms up to this one are accepted immediately. Above it, a node's term grows by at most one per tick
// (admission.cc). At one election per second, a cluster needs eleven days to reach it.
inline constexpr Term max_unthrottled_term{1'000'000};

struct Options {
  NodeId self;
  // The election timeout. A follower campaigns after a random period of one to two timeouts without contact
  // from a leader. A leader steps down after one timeout without contact from a quorum.
  std::uint32_t election_ticks = 10;
  std::uint32_t heartbeat_ticks = 1;
  // The disk is considered stalled if a write is pending and none completes for this long. The node then
  // transfers leadership and does not campaign.
  std::uint32_t write_timeout_ticks = 40;
  // Maximum number of entries by which a learner may lag when it is promoted to voter.
  std::uint64_t max_promotion_lag = 1024;
  // Limits for one append message. An entry above the byte limit is sent alone.
  std::size_t max_append_bytes = limits::max_append_bytes;
  std::size_t max_append_entries = limits::max_append_entries;
  // The highest cluster version that this node supports. The server passes server::supported_version().
  std::uint32_t version = 1;
};

// The state recovered from disk at startup.
struct RecoveredState {
  HardState hard_state;
  // Position of the latest snapshot, which the state machine starts from. All entries up to it are committed.
  LogPosition snapshot;
  Configuration configuration;  // as of the snapshot
  // The log may start before the snapshot, in which case it contains the entry at the snapshot's position.
  LogPosition log_base;
  std::vector<Entry> entries;
};

}  // namespace vow::raft
