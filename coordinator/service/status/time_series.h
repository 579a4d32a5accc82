// Per-second statistics of the last hour, for the console's charts.
//
// Every node counts each applied commit in the second of its decision, so a new leader has the earlier data,
// and a node that catches up shows no spike. Only the leader records rollbacks and backlog.
#pragma once

#include <cstdint>
#include <map>

#include "common/types/xid.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

class TimeSeries {
 public:
  static constexpr std::uint64_t retention_s = 3'600;

  void record_commit(const txn::Xid& xid, std::uint64_t decided_ms);
  // Records the leader-only statistics. `rollbacks` is the count since the last call.
  void record_leader_stats(std::uint64_t now_ms, std::uint64_t rollbacks, std::uint64_t backlog);
  // Drops samples that are too old, or that a wrong clock placed in the future.
  void prune(std::uint64_t now_ms);

  // Returns the samples of the seconds completed by `now_ms`, omitting seconds without data.
  [[nodiscard]] wire::ListSamplesResponse between(std::uint64_t since_ms, std::uint64_t now_ms) const;

 private:
  [[nodiscard]] wire::Sample& sample_at(std::uint64_t ms);

  std::map<std::uint64_t, wire::Sample> by_second_;
};

}  // namespace vow::services
