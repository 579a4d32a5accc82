// Acquires and releases named locks (vow/lock.h).
#pragma once

#include "participant-sdk/cpp/lock/lease_keeper.h"
#include "participant-sdk/cpp/session/clusters.h"
#include "participant-sdk/cpp/support/work_scope.h"

namespace vow::sdk {

// A lock request. The destructor releases the lock or cancels the request.
struct HeldLock {
  HeldLock(Runtime& client_runtime, LeaseKeeper& keeper, std::string lock_name, LockRequest lock_request)
      : runtime(client_runtime),
        leases(keeper),
        name(std::move(lock_name)),
        request(std::move(lock_request)) {}
  HeldLock(const HeldLock&) = delete;
  HeldLock& operator=(const HeldLock&) = delete;
  ~HeldLock() { release(); }

  // A forked child does not release its parent's locks.
  void release() {
    if (released.exchange(true)) return;
    if (token != 0) WorkScope::note_released(name);
    if (runtime.is_owner_process()) leases.release(request);
  }
  // Detaches the request without notifying the coordinator.
  void detach() {
    released = true;
    leases.detach(request);
  }

  Runtime& runtime;
  LeaseKeeper& leases;
  std::shared_ptr<const void> owner;  // Keeps both alive while the application holds the lock.
  const std::string name;
  const LockRequest request;
  std::uint64_t token = 0;
  std::atomic<bool> released{false};
};

// Waits for the lock for `options.wait`, but not beyond `deadline`. `xid` is the transaction that will own
// the lock, or empty. Returns null if the lock is taken and `queue` is false. A request whose lease is lost
// restarts under the next.
[[nodiscard]] std::unique_ptr<HeldLock> acquire_lock(Runtime& runtime, Clusters& clusters,
                                                     LeaseKeeper& leases, std::string_view name,
                                                     const lock_options& options, bool queue,
                                                     const std::string& xid = {},
                                                     Instant deadline = Instant::max());

}  // namespace vow::sdk
