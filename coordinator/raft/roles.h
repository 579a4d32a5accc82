// The four Raft roles and their state.
//
//                  election timeout             pre-vote quorum             vote quorum
//   follower ──────────────────────▶ pre_candidate ─────────────▶ candidate ──────────────▶ leader
//    ▲  ▲  │                                │                      │                          │
//    │  │  └── TimeoutNow (transfer) ───────│─────────────────────▶│                          │
//    │  └───────────────────────────────────┘                      │                          │
//    │        message from a leader or higher term                 │                          │
//    └─────────────────────────────────────────────────────────────┘                          │
//    └────────────────────────────────────────────────────────────────────────────────────────┘
//             higher term, lost quorum, disk full, or no longer a voter
//
// A pre_candidate or candidate that does not win retries as pre_candidate after a random timeout. A node
// campaigns only if it is a voter in the latest committed configuration or a later one.
#pragma once

#include <map>
#include <optional>

#include "coordinator/raft/output.h"
#include "coordinator/raft/progress.h"
#include "coordinator/raft/reads.h"

namespace vow::raft {

struct Follower {
  NodeId leader;  // 0 if unknown
};

// A node that checks whether it could win an election, without changing any node's term.
struct PreCandidate {
  std::map<NodeId, bool> votes;
};

// A node that has started a new term and voted for itself.
struct Candidate {
  std::map<NodeId, bool> votes;
  // The candidate's own vote counts once this write is durable.
  PersistSeq self_vote_seq;
};

struct Transfer {
  NodeId to;
  std::uint32_t ticks = 0;
  bool timeout_now_sent = false;  // whether TimeoutNow was sent to the target
};

struct Leader {
  std::map<NodeId, Progress> followers;  // all other members
  Reads reads;
  std::optional<Transfer> transfer;
  // Index of the empty entry that starts this leader's term. Until it commits, the leader does not know which
  // entries of earlier terms are committed.
  Index term_start;
  std::size_t uncommitted_bytes = 0;
  std::uint32_t ticks_since_heartbeat = 0;
  std::uint32_t ticks_since_quorum_check = 0;
};

}  // namespace vow::raft
