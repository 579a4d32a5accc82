// Creates xids without a coordinator.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "common/types/xid.h"

namespace vow {

// Returns a unique xid of a transaction that began `age` ago and has a timeout of one minute.
inline txn::Xid new_xid(std::uint32_t cluster_id, std::chrono::milliseconds age = {}) {
  static std::atomic<std::uint32_t> sequence = 0;
  const auto begin = std::chrono::system_clock::now().time_since_epoch() - age;
  return {.cluster_id = cluster_id,
          .epoch = 1,
          .term = 1,
          .timeout_s = 60,
          .begin_ms = static_cast<std::uint64_t>(begin / std::chrono::milliseconds(1)),
          .session = 1,
          .sequence = ++sequence};
}

}  // namespace vow
