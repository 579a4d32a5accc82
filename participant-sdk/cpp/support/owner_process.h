// Detects that an object has been inherited through fork(). It misses _Fork() and clone(), which run no handlers.
#pragma once

#include <atomic>

#include <pthread.h>
#include <unistd.h>

namespace vow::sdk {

// The process that has constructed this object.
class OwnerProcess {
 public:
  // Returns false in a child. It makes no system call, because each transaction calls it a dozen times.
  [[nodiscard]] bool is_current() const { return id_ == current_id(); }

 private:
  static ::pid_t current_id() {
    // The cache is empty during a fork, because the application's own handlers may run before these.
    static std::atomic<::pid_t> cached = ::getpid();
    constexpr auto clear = [] { cached = 0; };
    constexpr auto refresh = [] { cached = ::getpid(); };
    static const bool has_handlers = ::pthread_atfork(clear, refresh, refresh) == 0;

    const ::pid_t id = cached;
    return has_handlers && id != 0 ? id : ::getpid();
  }

  const ::pid_t id_ = current_id();
};

}  // namespace vow::sdk
