// Delays the delivery of RPC calls.
#pragma once

#include <chrono>
#include <memory>

#include "coordinator/common/rpc/caller.h"
#include "participant-sdk/testing/timers.h"

namespace vow::testing {

// Thread-safe.
class LateCalls {
 public:
  // `timers` must outlive this object, and `target` must exist until close().
  LateCalls(Alarms& alarms, rpc::Caller& to);
  LateCalls(const LateCalls&) = delete;
  LateCalls& operator=(const LateCalls&) = delete;

  // Fails the pending calls and all later ones without sending them.
  void close();

  // Sends the call after `delay`. If `timeout` expires first, the caller sees a failure but the call is still
  // delivered.
  void add(const rpc::CallFrame& frame, rpc::CallTimeout timeout, std::chrono::milliseconds late_by,
           rpc::CallDone done);

 private:
  struct Held;
  struct Shared;

  Alarms& alarms_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace vow::testing
