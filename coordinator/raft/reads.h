// Linearizable reads without a log entry (ReadIndex; Raft dissertation, section 6.4). A read is served at the
// commit index at the time of its arrival, after a quorum has acknowledged a heartbeat round that started
// later. This proves that no newer leader had committed anything when the read arrived. Reads that arrive
// between two rounds share the next one.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "coordinator/raft/output.h"

namespace vow::raft {

class Reads {
 public:
  // Queues a read that arrived when the commit index was `commit`.
  void add(ReadId id, Index commit) { pending_.push_back({id, commit, 0}); }
  [[nodiscard]] std::size_t size() const { return pending_.size(); }

  // Starts a new round if a read is waiting for one. Returns true if the caller must send heartbeats.
  bool begin_round();
  [[nodiscard]] std::uint64_t round() const { return round_; }
  // Removes and returns the reads of `round` and earlier rounds. A quorum must have acknowledged `round`.
  [[nodiscard]] std::vector<ReadReady> take_confirmed(std::uint64_t round);
  [[nodiscard]] std::vector<ReadId> drop_all();
  // Raises every read index to at least `first`, the leader's first entry. Reads that arrived before that
  // entry committed must observe all entries up to it.
  void raise_indices(Index first);

 private:
  struct PendingRead {
    ReadId id;
    Index index;
    std::uint64_t round;  // 0 until a round is assigned
  };
  std::deque<PendingRead> pending_;
  std::uint64_t round_ = 0;
};

}  // namespace vow::raft
