/// @file
/// Named distributed locks, for example to run a job only once or to elect a leader among workers.
///
/// @code
/// vow::lock account = client.lock("account/42", {.wait = 2s});
/// client.run("close", [&](vow::tx& tx) {
///   bank.fence(tx, account);  // call first: rejects a stale lock holder
///   bank.enlist(tx).exec("update account set is_closed = true where id = 42");
/// });
/// @endcode
///
/// A process holds its locks under a lease that the client renews in the background. If the process is
/// partitioned or paused for longer than the lease's TTL, it loses its locks. See docs/develop/named-locks.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "vow/error.h"
#include "vow/export.h"

namespace vow {

class lock;
namespace sdk {
struct HeldLock;
}

/// Options for acquiring a lock.
struct lock_options {
  /// The maximum time to wait. milliseconds::max() waits indefinitely.
  std::chrono::milliseconds wait{60'000};
  /// If true, acquires the lock in shared mode, which allows other shared holders.
  bool shared = false;
  /// Labels for the holder (up to 128 bytes) and the purpose (up to 256 bytes). Both appear in `vow lock
  /// list` and in the timeout errors of other waiters.
  std::string owner{};
  std::string note{};
  /// Up to 32 locks that the caller holds while waiting. Listing them lets the coordinator report a deadlock
  /// immediately.
  std::vector<const vow::lock*> holding{};
  std::stop_token stop{};
};

/// An RAII handle to a named lock. It must be destroyed before its client. Its const methods are thread-safe.
class VOW_EXPORT lock {
 public:
  /// @private
  explicit lock(std::unique_ptr<sdk::HeldLock> held);
  /// Takes over `other`, which may then only be destroyed or assigned to.
  lock(lock&& other) noexcept;
  /// Releases the current lock and takes over `other`.
  lock& operator=(lock&& other) noexcept;
  /// Releases the lock.
  ~lock();

  /// Returns the name of the lock.
  [[nodiscard]] const std::string& name() const;
  /// Returns the fencing token, which is greater than that of every previous holder. Shared holders have the
  /// same token.
  ///
  /// @code
  /// post("http://bank/close", {{"lock-token", std::to_string(held.token())}});
  /// @endcode
  [[nodiscard]] std::uint64_t token() const;
  /// Returns a token that is signaled when the lock is released or may be lost. By this process's clock, that
  /// happens before another process can acquire the lock. Stop callbacks run on a client thread and must not
  /// block.
  ///
  /// @code
  /// const std::stop_callback on_loss(held.lost(), [] { cancel_report(); });
  /// @endcode
  [[nodiscard]] std::stop_token lost() const;
  /// Returns whether the lock is neither lost nor released. It reads the clock, so it is accurate even right
  /// after a process pause.
  ///
  /// @code
  /// while (held.is_held()) process_next_job();
  /// @endcode
  [[nodiscard]] bool is_held() const;
  /// Returns how long the lock remains held without another lease renewal, or 0 if it is not held.
  ///
  /// @code
  /// if (held.time_left() > 2s) process_next_job();
  /// @endcode
  [[nodiscard]] std::chrono::milliseconds time_left() const;
  /// Releases the lock. Blocks for up to about client_options::call_timeout, then keeps retrying in the
  /// background.
  ///
  /// @code
  /// vow::lock job = client.lock("nightly-report");
  /// write_report(job.lost());
  /// job.release();
  /// @endcode
  void release() noexcept;

  /// @private
  [[nodiscard]] const sdk::HeldLock& impl() const { return *held_; }

 private:
  std::unique_ptr<sdk::HeldLock> held_;
};

/// The lock was not granted in time. The message names one of its holders.
class VOW_EXPORT lock_timeout : public error {
  using error::error;
};

/// Waiting for the lock would deadlock. The message lists the locks in the cycle. If the transaction allows
/// retries, client::run() runs it again.
class VOW_EXPORT deadlock : public error {
  using error::error;
};

/// resource::fence() found that the caller no longer holds the lock. The transaction is not retried.
class VOW_EXPORT lock_lost : public rolled_back {
  using rolled_back::rolled_back;
};

}  // namespace vow
