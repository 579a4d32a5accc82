// Simulates file descriptor exhaustion.
#pragma once

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "coordinator/common/base/check.h"

namespace vow::testing {

// Prevents the process from opening files during its lifetime.
class ScopedFdExhaustion {
 public:
  ScopedFdExhaustion() {
    VOW_CHECK(::getrlimit(RLIMIT_NOFILE, &saved_limit_) == 0, "getrlimit failed");
    const int lowest_free = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    ::close(lowest_free);
    rlimit limit = saved_limit_;
    limit.rlim_cur = static_cast<rlim_t>(lowest_free);
    VOW_CHECK(::setrlimit(RLIMIT_NOFILE, &limit) == 0, "setrlimit failed");
  }
  ~ScopedFdExhaustion() { ::setrlimit(RLIMIT_NOFILE, &saved_limit_); }
  ScopedFdExhaustion(const ScopedFdExhaustion&) = delete;
  ScopedFdExhaustion& operator=(const ScopedFdExhaustion&) = delete;

 private:
  rlimit saved_limit_{};
};

}  // namespace vow::testing
