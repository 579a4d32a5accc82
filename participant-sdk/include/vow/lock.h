/// @file
/// A named lock, for what is not a row: a job that must run once, a leader among workers.
///
/// @code
/// vow::lock account = client.lock("account/42", {.wait = 2s});
/// client.run("close", [&](vow::tx& tx) {
///   bank.fence(tx, account);  // first: the database refuses a holder that has been replaced
///   ...
/// });
/// @endcode
///
/// A process holds its locks under a lease, which the client renews in the background. If the process is cut off or stands
/// still for longer than that, its locks go to others. See docs/guide/locks.md.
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

/// How a lock is asked for.
struct lock_options {
  /// How long to wait for it. milliseconds::max(): for ever.
  std::chrono::milliseconds wait{60'000};
  /// Others who ask for it shared may hold it at the same time.
  bool shared = false;
  /// Who in this process wants it (up to 128 bytes), and for what (256). `vow lock list` shows both, and so do the errors of
  /// those who wait in vain.
  std::string owner{};
  std::string note{};
  /// Up to 32 locks that the caller keeps while it waits. Then a deadlock is refused at once instead of being waited out.
  std::vector<const vow::lock*> holding{};
  std::stop_token stop{};
};

/// Holds a lock until it is destroyed, which must be before its client is. Its const functions are thread-safe.
class VOW_EXPORT lock {
 public:
  /// @private
  explicit lock(std::unique_ptr<sdk::HeldLock> held);
  /// A lock that was moved from may only be destroyed or assigned to.
  lock(lock&& other) noexcept;
  /// Releases the current lock and takes over `other`.
  lock& operator=(lock&& other) noexcept;
  /// Releases it.
  ~lock();

  /// As it was asked for.
  [[nodiscard]] const std::string& name() const;
  /// The fencing token: higher than those of all who held this name before. Those who share a lock have the same one.
  [[nodiscard]] std::uint64_t token() const;
  /// A stop is requested when the lock may be lost, before anybody else can hold it, as far as this process's clock can
  /// tell; and when it is released. Callbacks run on a thread of the client, and must not block.
  [[nodiscard]] std::stop_token lost() const;
  /// Whether it is neither lost nor released. This reads the clock, so it is right also just after the process stood still.
  [[nodiscard]] bool is_held() const;
  /// For how long it stays so if no renewal is answered any more; 0 if it is not held.
  [[nodiscard]] std::chrono::milliseconds time_left() const;
  /// Waits for the coordinator for about client_options::call_timeout. After that the client goes on trying in the background.
  void release() noexcept;

  /// @private
  [[nodiscard]] const sdk::HeldLock& inside() const { return *held_; }

 private:
  std::unique_ptr<sdk::HeldLock> held_;
};

/// Others held the lock for all the time that there was. It names one of them.
class VOW_EXPORT lock_timeout : public error {
  using error::error;
};

/// The caller would wait for itself. It names the locks of the cycle. In client::run(), the transaction begins again.
class VOW_EXPORT deadlock : public error {
  using error::error;
};

/// resource::fence() has found that the lock is no longer the caller's. The transaction is not tried again.
class VOW_EXPORT lock_lost : public rolled_back {
  using rolled_back::rolled_back;
};

}  // namespace vow
