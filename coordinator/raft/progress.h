// The leader's view of one follower's log.
//
//                     rejection
//        ┌───────────────────────────────────┐
//        ▼           acknowledgement         │
//     probe ───────────────────────────▶ replicate
//        │  ▲                                │
//        │  │ sent or failed                 │ needs compacted entries
//        ▼  │                                ▼
//     snapshot ◀─────────────────────────────┘      (an acknowledgement leads from here to replicate)
//
//   probe      `next` is a guess; one append at a time is sent until the logs match
//   replicate  `next` is optimistic; appends are pipelined within a bounded window
//   snapshot   a snapshot is in flight; no appends are sent
//
// Invariants: match < next, and `match` never decreases, because acknowledged entries are durable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "coordinator/raft/message.h"

namespace vow::raft {

class Progress {
 public:
  enum class State : std::uint8_t { probe, replicate, snapshot };

  // Starts by probing at the leader's last entry.
  explicit Progress(Index last) : next_(last.next()) {}

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] Index match() const { return match_; }
  [[nodiscard]] Index next() const { return next_; }

  // Returns true if another append with entries may be sent.
  [[nodiscard]] bool can_send() const;
  void on_send(Index last, std::size_t bytes);

  // Records that the follower's log is durable up to `index`. Returns true if `match` advanced.
  bool on_ack(Index index);
  // Returns true if `next` was decreased, and false if the rejection is stale or the follower lost data.
  bool on_reject(Index prev, Index match_hint);
  // Records a periodic heartbeat. Appends still unacknowledged when its response arrives may have been lost.
  void on_heartbeat_sent() { heartbeat_pending_ = true; }
  // Returns true for the first response to a periodic heartbeat, and treats an outstanding probe as lost.
  bool on_heartbeat_reply();

  void tick();
  // Returns how long an append has been unacknowledged. The follower acknowledges only durable entries, so a
  // high value suggests a stalled disk.
  [[nodiscard]] std::uint32_t ticks_unacked() const { return ticks_unacked_; }

  void begin_snapshot();
  // Records that the snapshot arrived. The follower's own acknowledgement may be lost or late.
  void snapshot_sent(Index index);
  void snapshot_failed();

  void check_invariants() const;

  // Whether the follower responded in the current and in the previous quorum-check period. The first flag is
  // cleared at each check, so a follower is inactive only if it was also silent for the whole previous
  // period.
  bool recently_active = false;
  bool previously_active = false;
  [[nodiscard]] bool is_active() const { return recently_active || previously_active; }

  // The latest read round that the follower acknowledged.
  std::uint64_t round = 0;
  // The highest cluster version that the follower supports, or 0 if unknown.
  std::uint32_t version = 0;
  // Set if the follower lacks entries that it acknowledged, as when its disk was restored from an old copy.
  bool lost_data = false;

 private:
  struct Inflight {
    Index last;
    std::size_t bytes;
  };

  void probe_from(Index next);

  State state_ = State::probe;
  Index match_;
  Index next_;
  bool probe_sent_ = false;
  bool heartbeat_pending_ = false;
  std::uint32_t ticks_unacked_ = 0;
  std::deque<Inflight> inflight_;
  std::size_t inflight_bytes_ = 0;
};

}  // namespace vow::raft
