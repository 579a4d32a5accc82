#include "coordinator/raft/progress.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/limits.h"

namespace vow::raft {

bool Progress::can_send() const {
  switch (state_) {
    case State::probe:
      return !probe_sent_;
    case State::replicate:
      return inflight_.size() < limits::max_inflight_messages && inflight_bytes_ < limits::max_inflight_bytes;
    case State::snapshot:
      return false;
  }
  return false;
}

void Progress::on_send(Index last, std::size_t bytes) {
  if (state_ == State::probe) {
    probe_sent_ = true;
    return;
  }

  VOW_CHECK(last >= next_, "sent up to {} although next is {}", last.value(), next_.value());
  next_ = last.next();
  inflight_.push_back({last, bytes});
  inflight_bytes_ += bytes;
}

bool Progress::on_ack(Index index) {
  const bool advanced = index > match_;
  match_ = std::max(match_, index);
  next_ = std::max(next_, match_.next());
  if (advanced) {
    ticks_unacked_ = 0;
    lost_data = false;
  }

  while (!inflight_.empty() && inflight_.front().last <= match_) {
    inflight_bytes_ -= inflight_.front().bytes;
    inflight_.pop_front();
  }

  // Pipelining starts once the point where the logs match is known.
  const bool probe_succeeded = state_ == State::probe && index.next() >= next_;
  const bool snapshot_succeeded = state_ == State::snapshot && advanced;
  if (probe_succeeded || snapshot_succeeded) {
    state_ = State::replicate;
    next_ = match_.next();
  }
  return advanced;
}

bool Progress::on_reject(Index prev, Index match_hint) {
  switch (state_) {
    case State::replicate:
      // Stale: a later acknowledgement has already arrived.
      if (prev <= match_) return false;
      probe_from(match_.next());
      return true;

    case State::probe:
      // Stale: the rejection is not for the current probe.
      if (prev != next_.prev()) return false;
      if (prev <= match_) {
        // The follower rejects an entry that it has acknowledged. Keep the match index, which never
        // decreases, but record a loss of data if the follower's hint is below it.
        lost_data = lost_data || match_hint < match_;
        return false;
      }
      probe_from(std::max(match_.next(), std::min(prev, match_hint.next())));
      return true;

    case State::snapshot:
      return false;
  }
  return false;
}

bool Progress::on_heartbeat_reply() {
  if (heartbeat_pending_) probe_sent_ = false;
  return std::exchange(heartbeat_pending_, false);
}

void Progress::tick() {
  const bool awaiting_ack = state_ == State::probe ? probe_sent_ : !inflight_.empty();
  ticks_unacked_ = awaiting_ack ? ticks_unacked_ + 1 : 0;
}

void Progress::begin_snapshot() {
  state_ = State::snapshot;
  inflight_.clear();
  inflight_bytes_ = 0;
}

void Progress::snapshot_sent(Index index) {
  if (state_ == State::snapshot) probe_from(std::max(match_.next(), index.next()));
}

void Progress::snapshot_failed() {
  if (state_ == State::snapshot) probe_from(match_.next());
}

void Progress::probe_from(Index next) {
  state_ = State::probe;
  next_ = next;
  probe_sent_ = false;
  ticks_unacked_ = 0;
  inflight_.clear();
  inflight_bytes_ = 0;
}

void Progress::check_invariants() const {
  VOW_CHECK(match_ < next_, "match {} next {}", match_.value(), next_.value());
  VOW_CHECK(state_ == State::replicate || inflight_.empty(), "appends in flight outside the replicate state");
  VOW_CHECK(inflight_.size() <= limits::max_inflight_messages, "{} appends in flight", inflight_.size());
}

}  // namespace vow::raft
