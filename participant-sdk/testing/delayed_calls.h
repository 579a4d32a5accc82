// Calls that are held up on their way.
#pragma once

#include <chrono>
#include <memory>

#include "coordinator/common/rpc/caller.h"
#include "participant-sdk/testing/timers.h"

namespace vow::testing {

// Thread-safe.
class LateCalls {
 public:
  // The alarms must outlive it, and `to` must exist until close().
  LateCalls(Alarms& alarms, rpc::Caller& to);
  LateCalls(const LateCalls&) = delete;
  LateCalls& operator=(const LateCalls&) = delete;

  // Ends the calls that are held up, without sending them. Later calls end in the same way.
  void close();

  // Sends the call after `late_by`. The caller gives it up after `timeout`, but it arrives all the same.
  void add(const rpc::CallFrame& frame, rpc::CallTimeout timeout, std::chrono::milliseconds late_by,
           rpc::CallDone done);

 private:
  struct Held;
  struct Shared;

  Alarms& alarms_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace vow::testing
