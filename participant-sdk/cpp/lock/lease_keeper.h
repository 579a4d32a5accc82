// Maintains the lease under which this process holds its named locks.
//
//            lock requested          expired locally or on the leader
//    (none) ────────────────▶ open ──────────────────────────────────▶ lost
//
// The TTL counts from the time the last acknowledged renewal was sent (coordinator/state/lock/leases.h). A
// lost lease stays lost even if a late response arrives; the next lock opens a new one. One thread renews and
// may block on the network, while another only checks for expiry. Both start with the first lock.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <semaphore>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "participant-sdk/cpp/session/coordinator_session.h"
#include "participant-sdk/cpp/support/thread_pool.h"

#include "vow/client.h"

namespace vow::sdk {

struct LockRequest {
  std::int64_t lease = 0;
  std::int64_t number = 0;
  std::stop_source lost{};
};

// Thread-safe.
class LeaseKeeper {
 public:
  LeaseKeeper(const Clock& clock, const client_options& options) : clock_(clock), options_(options) {}
  // Joins the threads and closes the lease. Must be called before the coordinator session stops.
  void finish();
  void time_jumped();

  // Allocates a request number under the lease, opening one if necessary. On timeout or during an outage,
  // returns the cause. `home` must be the same in all calls. Throws misuse if that cluster has another home,
  // or denies access.
  [[nodiscard]] Result<LockRequest, std::string> begin(CoordinatorSession& home, Instant until,
                                                       const std::stop_token& stop);
  // Returns 0 if the request is lost.
  [[nodiscard]] std::chrono::milliseconds time_left(const LockRequest& request) const;
  // Returns true from some time before the leader ends the lease.
  [[nodiscard]] bool is_lost(std::int64_t lease) const;
  // Releases the lock or cancels the request. If the first attempt fails, retries in the background.
  void release(const LockRequest& request);
  // Stops tracking a request that was rejected or whose lock a transaction now owns.
  void detach(const LockRequest& request);
  // Marks a lease as expired after the leader reported it missing.
  void mark_expired(std::int64_t lease);

  // Limits concurrent long polls for locks. A server stops reading from a connection with 1,024 pending
  // calls, which would block renewals.
  std::counting_semaphore<> long_polls{768};

 private:
  void renew_loop();
  void open();
  void renew(std::int64_t lease);
  void expiry_loop();
  // Requires `mutex_`.
  [[nodiscard]] bool is_open() const { return lease_ != 0 && clock_.since_boot() < expiry_; }
  [[nodiscard]] bool try_release(const LockRequest& request);

  CoordinatorSession* session_ = nullptr;  // set by the first begin(), before the threads start
  const Clock& clock_;
  const client_options& options_;
  std::stop_source finishing_;

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable_any changed_;
  std::int64_t lease_ = 0;              // 0 if there is no lease
  std::chrono::nanoseconds expiry_{0};  // expiry, as time since boot
  std::int64_t last_number_ = 0;
  std::map<std::int64_t, std::stop_source> requests_;  // this lease's requests, by number
  std::vector<std::stop_source> to_notify_;            // lost requests that have not been signaled yet
  std::size_t waiters_ = 0;                            // threads waiting for a lease
  std::string last_error_;                             // the last error of open(); if empty, see session_
  bool is_not_home_ = false;                           // that error is wrong_cluster, which is permanent
  std::uint64_t denials_ = 0;                          // calls of open() that access control has rejected
  std::thread renewer_;
  std::thread watcher_;
  ThreadPool releases_{8};
};

}  // namespace vow::sdk
