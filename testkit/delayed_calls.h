// Delays the delivery of RPC calls.
#pragma once

#include <chrono>
#include <memory>

#include "common/rpc/caller.h"
#include "testkit/timers.h"

namespace vow::testing {

// Thread-safe.
class DelayedCalls {
 public:
  // `timers` must outlive this object, and `target` must exist until close().
  DelayedCalls(Timers& timers, rpc::Caller& target);
  DelayedCalls(const DelayedCalls&) = delete;
  DelayedCalls& operator=(const DelayedCalls&) = delete;

  // Fails the pending calls and all later ones without sending them.
  void close();

  // Sends the call after `delay`. If `timeout` expires first, the caller sees a failure but the call is still
  // delivered.
  void add(const rpc::CallFrame& frame, rpc::CallTimeout timeout, std::chrono::milliseconds delay,
           rpc::CallCallback done);

 private:
  struct PendingCall;
  struct Shared;

  Timers& timers_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace vow::testing
