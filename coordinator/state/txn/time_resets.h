// Records when the replicated time was set back. If a clock that was years ahead wrote timestamps to the log,
// the deadlines and horizon of that period lie in the future. Transactions of earlier terms can no longer
// commit, so they count as expired from the time of the reset.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "common/types/xid.h"

namespace vow::txn {

struct TimeReset {
  Term term;                  // the reset applies to transactions of earlier terms
  std::uint64_t time_ms = 0;  // the new time
  std::uint64_t previous_horizon_ms = 0;

  bool operator==(const TimeReset&) const = default;
};

class TimeResets {
 public:
  void add(const TimeReset& reset) { resets_.push_back(reset); }
  [[nodiscard]] const std::vector<TimeReset>& all() const { return resets_; }

  // Returns the time from which the transaction counts as expired: its deadline, or an earlier reset.
  [[nodiscard]] std::uint64_t expiry_time_ms(const Xid& xid) const {
    std::uint64_t expiry_ms = xid.deadline_ms();
    for (const TimeReset& reset : resets_) {
      if (xid.deciding_term() < reset.term) expiry_ms = std::min(expiry_ms, reset.time_ms);
    }
    return expiry_ms;
  }
  // Returns whether the transaction is older than the current horizon, or than the horizon before a reset.
  [[nodiscard]] bool is_beyond(std::uint64_t horizon_ms, const Xid& xid) const {
    std::uint64_t expiry_ms = xid.deadline_ms();
    for (const TimeReset& reset : resets_) {
      if (xid.deciding_term() >= reset.term) continue;
      if (expiry_ms < reset.previous_horizon_ms) return true;
      expiry_ms = std::min(expiry_ms, reset.time_ms);
    }
    return expiry_ms < horizon_ms;
  }

 private:
  std::vector<TimeReset> resets_;  // ordered by term; almost always empty
};

}  // namespace vow::txn
