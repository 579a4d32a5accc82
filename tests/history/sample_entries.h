// Sample xids for history tests.
#pragma once

#include "common/types/xid.h"

namespace vow::history {

inline constexpr std::uint64_t base_time_ms = 1'700'000'000'000;

inline txn::Xid make_xid(std::uint32_t sequence) {
  return {.cluster_id = 1,
          .epoch = 1,
          .term = 1,
          .timeout_s = 60,
          .begin_ms = base_time_ms,
          .session = 1,
          .sequence = sequence};
}

}  // namespace vow::history
