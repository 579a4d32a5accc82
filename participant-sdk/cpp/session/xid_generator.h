// Generates transaction ids locally, without a round trip, from the parameters of a session.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>

#include "common/types/xid.h"

namespace vow::sdk {

// Thread-safe.
class XidGenerator {
 public:
  using Instant = std::chrono::steady_clock::time_point;

  struct Session {
    std::uint32_t cluster_id = 0;
    std::uint32_t epoch = 0;
    Term term;
    txn::SessionNumber number;
    std::uint32_t max_timeout_s = 0;
  };
  // Returns whether the session's parameters fit in an xid.
  [[nodiscard]] static bool is_valid(const Session& session, std::uint64_t clock_ms) {
    const bool is_epoch_valid = session.epoch <= txn::Xid::max_epoch;
    const bool is_term_valid = session.term.value() <= txn::Xid::max_term;
    const bool is_number_valid =
        txn::session_term(session.number) == session.term && txn::session_index(session.number) != 0;
    const bool is_timeout_valid =
        session.max_timeout_s >= 1 && session.max_timeout_s <= txn::Xid::max_timeout_s;
    const bool is_clock_valid = clock_ms <= txn::Xid::max_clock_ms;
    return is_epoch_valid && is_term_valid && is_number_valid && is_timeout_valid && is_clock_valid;
  }
  // `clock_ms` is the leader's clock shortly before `now`.
  XidGenerator(const Session& session, std::uint64_t clock_ms, Instant now)
      : session_(session), clock_ms_(clock_ms), read_at_(now), epoch_(session.epoch) {}

  [[nodiscard]] const Session& session() const { return session_; }
  // Applies a new reading of the leader's clock. Ignores readings that would move time backwards or overflow
  // an xid.
  void update_clock(std::uint64_t clock_ms, Instant now) {
    const std::lock_guard lock(mutex_);
    if (clock_ms <= clock_at(now) || clock_ms > txn::Xid::max_clock_ms) return;
    clock_ms_ = clock_ms;
    read_at_ = now;
  }
  void update_epoch(std::uint32_t epoch) {
    const std::lock_guard lock(mutex_);
    epoch_ = epoch & txn::Xid::max_epoch;
  }

  [[nodiscard]] std::uint64_t clock_ms(Instant now) const {
    const std::lock_guard lock(mutex_);
    return clock_at(now);
  }
  // Returns nullopt if the session's sequence numbers are exhausted.
  [[nodiscard]] std::optional<txn::Xid> next(std::chrono::milliseconds timeout, Instant now) {
    const std::lock_guard lock(mutex_);
    if (sequence_ == txn::Xid::max_sequence) return std::nullopt;

    txn::Xid xid;
    xid.cluster_id = session_.cluster_id;
    xid.epoch = epoch_;
    xid.term = static_cast<std::uint32_t>(session_.term.value());
    xid.begin_ms = clock_at(now);
    xid.timeout_s = timeout_seconds(timeout);
    xid.session = txn::session_index(session_.number);
    xid.sequence = ++sequence_;
    return xid;
  }
  // Rounds the timeout up to seconds and clamps it to the leader's limit.
  [[nodiscard]] std::uint32_t timeout_seconds(std::chrono::milliseconds timeout) const {
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(timeout).count();
    return static_cast<std::uint32_t>(std::clamp<std::int64_t>(seconds, 1, session_.max_timeout_s));
  }

 private:
  [[nodiscard]] std::uint64_t clock_at(Instant now) const {
    const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - read_at_);
    return clock_ms_ + static_cast<std::uint64_t>(std::max<std::int64_t>(elapsed.count(), 0));
  }

  const Session session_;
  mutable std::mutex mutex_;  // guards the members below
  std::uint64_t clock_ms_;
  Instant read_at_;
  std::uint32_t epoch_;
  std::uint32_t sequence_ = 0;
};

}  // namespace vow::sdk
