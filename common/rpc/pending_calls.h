// Calls awaiting a response, keyed by seqid.
//
// A ring buffer indexed by the low bits of the seqid. A long call, such as a poll, keeps its slot, and seqids
// that map to that slot are skipped. The ring doubles when it is half full.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "common/rpc/caller.h"

namespace vow::rpc {

struct PendingCall {
  std::int32_t seqid = 0;
  std::uint64_t deadline_ms = 0;
  std::uint64_t position = 0;  // stream offset of the call's frame
  CallCallback done;           // empty if the slot is free
};

class PendingCalls {
 public:
  PendingCalls() : ring_(16) {}

  // Returns the call's seqid.
  std::int32_t add(std::uint64_t deadline_ms, std::uint64_t position, CallCallback done) {
    if (2 * count_ >= ring_.size()) grow();
    while (slot(next_).done) advance();

    const std::int32_t seqid = next_;
    slot(seqid) = {seqid, deadline_ms, position, std::move(done)};
    ++count_;
    advance();
    return seqid;
  }
  // Removes and returns the call, or returns nullopt if it is not pending.
  [[nodiscard]] std::optional<PendingCall> take(std::int32_t seqid) {
    PendingCall& call = slot(seqid);
    if (!call.done || call.seqid != seqid) return std::nullopt;
    --count_;
    return std::exchange(call, {});
  }
  // Removes and returns the calls that satisfy `predicate`, in unspecified order.
  template <class Predicate>
  [[nodiscard]] std::vector<PendingCall> take_if(Predicate predicate) {
    std::vector<PendingCall> taken;
    for (PendingCall& call : ring_) {
      if (call.done && predicate(call)) taken.push_back(std::exchange(call, {}));
    }
    count_ -= taken.size();
    return taken;
  }
  [[nodiscard]] std::optional<std::uint64_t> earliest_deadline_ms() const {
    std::optional<std::uint64_t> earliest;
    for (const PendingCall& call : ring_) {
      if (call.done && (!earliest || call.deadline_ms < *earliest)) earliest = call.deadline_ms;
    }
    return earliest;
  }
  [[nodiscard]] std::size_t size() const { return count_; }

 private:
  PendingCall& slot(std::int32_t seqid) {
    return ring_[static_cast<std::uint32_t>(seqid) & (ring_.size() - 1)];
  }
  // Wraps from the largest seqid to 0. add() skips seqids that are still in use.
  void advance() { next_ = next_ == INT32_MAX ? 0 : next_ + 1; }
  // Calls in distinct slots remain in distinct slots after doubling.
  void grow() {
    std::vector<PendingCall> old(2 * ring_.size());
    old.swap(ring_);
    for (PendingCall& call : old) {
      if (call.done) slot(call.seqid) = std::move(call);
    }
  }

  std::vector<PendingCall> ring_;
  std::size_t count_ = 0;
  std::int32_t next_ = 1;
};

}  // namespace vow::rpc
