// Remembers when the log's time was set back. A clock that was years ahead may have stamped the log; then all
// deadlines and the horizon of that time lie in the future. But all transactions of earlier terms are over,
// so they count as past from the moment to which the time was set.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "coordinator/common/types/xid.h"

namespace vow::txn {

struct TimeReset {
  Term before;                   // concerns transactions of earlier terms than this
  std::uint64_t at_ms = 0;       // what the time was set to
  std::uint64_t horizon_ms = 0;  // as it was until then

  bool operator==(const TimeReset&) const = default;
};

class TimeResets {
 public:
  void add(const TimeReset& reset) { all_.push_back(reset); }
  [[nodiscard]] const std::vector<TimeReset>& all() const { return all_; }

  // The moment from which the transaction counts as past: its deadline, or an earlier one after a reset.
  [[nodiscard]] std::uint64_t past_from_ms(const Xid& xid) const {
    std::uint64_t past_ms = xid.deadline_ms();
    for (const TimeReset& reset : all_) {
      if (xid.decided_in() < reset.before) past_ms = std::min(past_ms, reset.at_ms);
    }
    return past_ms;
  }
  // Whether the transaction is older than the horizon, either the current one or that of its own time.
  [[nodiscard]] bool is_beyond(std::uint64_t horizon_ms, const Xid& xid) const {
    std::uint64_t past_ms = xid.deadline_ms();
    for (const TimeReset& reset : all_) {
      if (xid.decided_in() >= reset.before) continue;
      if (past_ms < reset.horizon_ms) return true;
      past_ms = std::min(past_ms, reset.at_ms);
    }
    return past_ms < horizon_ms;
  }

 private:
  std::vector<TimeReset> all_;  // in the order of their terms; nearly always empty
};

}  // namespace vow::txn
