// Keeps the lease under which this process holds its named locks.
//
//            somebody wants a lock          its time is up, or the leader says that it has ended
//   (none) ───────────────────────▶ open ────────────────────────────────────────────────────────▶ lost
//
// A lease counts from when its last answered renewal was sent (coordinator/state/lock/leases.h). One that is lost stays lost, also
// if an answer comes later; the next lock gets a new one. One thread renews, and may wait for the network. Another one only
// watches the clock. Both start with the first lock.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <semaphore>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "participant-sdk/session/coordinator_session.h"
#include "participant-sdk/support/thread_pool.h"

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
  LeaseKeeper(Link& link, const Clock& clock, const client_options& options)
      : link_(link), clock_(clock), options_(options) {}
  // Ends the threads and closes the lease. To be called before the link ends.
  void finish();
  void time_jumped();

  // Numbers a request under the lease, which is opened if need be. Else it says why there was none in time.
  [[nodiscard]] Result<LockRequest, std::string> begin(Instant until, const std::stop_token& stop);
  // 0: it is lost.
  [[nodiscard]] std::chrono::milliseconds time_left(const LockRequest& request) const;
  // Releases the lock or withdraws the request: now, or else in the background until that is answered.
  void release(const LockRequest& request);
  // The request was refused, or its lock belongs to a transaction now.
  void forget(const LockRequest& request);
  // The leader has said so.
  void has_ended(std::int64_t lease);

  // A server stops reading a connection with 1,024 unanswered calls, and then no renewal would get through. So a call that
  // waits for a lock takes one of these.
  std::counting_semaphore<> long_calls{768};

 private:
  void keep_renewing();
  void open();
  void renew(std::int64_t lease);
  void watch();
  // With `mutex_` held.
  [[nodiscard]] bool is_open() const { return lease_ != 0 && clock_.since_boot() < until_; }
  [[nodiscard]] bool try_to_release(const LockRequest& request);

  Link& link_;
  const Clock& clock_;
  const client_options& options_;
  std::stop_source finishing_;

  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable_any changed_;
  std::int64_t lease_ = 0;             // 0: there is none
  std::chrono::nanoseconds until_{0};  // since boot
  std::int64_t last_number_ = 0;
  std::map<std::int64_t, std::stop_source> requests_;  // of this lease, by number
  std::vector<std::stop_source> to_tell_;              // these are lost
  std::size_t waiting_ = 0;                            // for a lease
  std::string problem_;                                // why none was opened; empty: the link knows
  std::thread renewer_;
  std::thread watcher_;
  Tasks releases_{8};
};

}  // namespace vow::sdk
