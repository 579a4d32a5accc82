// The figures of the last hour, a second apart, so that people see plots without a monitoring system.
//
// Every node counts the commits that it applies, each in the second of its decision. So a new leader knows what came
// before it, and a node that catches up shows no peak. Only a leader knows of rollbacks and backlog.
#pragma once

#include <cstdint>
#include <map>

#include "coordinator/state/txn/decision.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

class LastHour {
 public:
  static constexpr std::uint64_t seconds = 3'600;

  void committed(const txn::Decide& decide);
  // This node leads. `rollbacks`: since the last call.
  void led(std::uint64_t now_ms, std::uint64_t rollbacks, std::uint64_t backlog);
  // Forgets what is too old, and what a wrong clock has put into the future.
  void pass(std::uint64_t now_ms);

  // The seconds that are over by `now_ms`. Those of which this node knows nothing are left out.
  [[nodiscard]] wire::Samples between(std::uint64_t since_ms, std::uint64_t now_ms) const;

 private:
  [[nodiscard]] wire::Sample& at(std::uint64_t ms);

  std::map<std::uint64_t, wire::Sample> by_second_;
};

}  // namespace vow::services
