// Bounds every wait for a database server, which may be frozen, unreachable, or waiting for its standby.
//
// Drivers block without a timeout, so the watchdog shuts their sockets down. It never cancels a statement,
// because the server would then stop waiting for its standby.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <list>
#include <memory>
#include <mutex>
#include <set>

#include "participant-sdk/cpp/databases/sql/write_gate.h"
#include "participant-sdk/cpp/support/periodic_task.h"

#include "vow/sql.h"

namespace vow::sql {

// The limit for connecting, and for a request that is not part of a branch.
inline constexpr std::chrono::seconds request_timeout{5};

// Thread-safe. It must outlive its sockets.
class Watchdog {
 public:
  // The registration of one connection's socket.
  class Socket {
   public:
    // Enables TCP keepalive, so that a silent host fails even a request without a deadline. Ignores a
    // negative `descriptor`.
    Socket(Watchdog& watchdog, int descriptor);
    Socket(const Socket&) = delete;
    ~Socket();

    void set_deadline(Instant deadline) { deadline_ = deadline; }
    void shut_down();
    [[nodiscard]] bool is_shut_down() const { return is_shut_down_; }
    [[nodiscard]] bool is_current() const { return generation_ == watchdog_.generation_; }

   private:
    friend class Watchdog;

    Watchdog& watchdog_;
    const int descriptor_;  // a duplicate, because the driver may close its own at any time
    const std::uint64_t generation_;
    std::atomic<Instant> deadline_{Instant::max()};
    std::atomic<bool> is_shut_down_{false};
  };

  // Calls `connect` on another thread, and throws if it has not returned within request_timeout, or at
  // `deadline`. The destructor waits for such calls, because the function may refer to the application's
  // objects.
  [[nodiscard]] std::unique_ptr<connection> connect(const connect_function& connect,
                                                    Instant deadline = Instant::max());

  [[nodiscard]] WriteGate& writes() { return writes_; }

  // Marks all existing sockets as outdated.
  void start_generation() { ++generation_; }
  void shut_down_outdated();

 private:
  using Attempt = std::future<std::unique_ptr<connection>>;

  void shut_down_overdue();

  std::atomic<std::uint64_t> generation_{0};
  WriteGate writes_;

  std::mutex mutex_;  // guards the next two members
  std::set<Socket*> sockets_;
  std::list<Attempt> abandoned_;

  sdk::PeriodicTask timer_{std::chrono::milliseconds(100), [this] { shut_down_overdue(); }};
};

}  // namespace vow::sql
