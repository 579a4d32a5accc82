// Avoids or simulates file descriptor exhaustion.
#pragma once

#include <stdexcept>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/check.h"

namespace vow::testing {

// Raises the soft limit on open files, which is 1,024 in a login shell, to the hard limit. Throws if that is below `count`.
// A connection within the process needs two descriptors.
inline void require_open_files(rlim_t count) {
  rlimit limit{};
  VOW_CHECK(::getrlimit(RLIMIT_NOFILE, &limit) == 0, "getrlimit failed");
  if (limit.rlim_max < count)
    throw std::runtime_error(
        fmt::format("this test needs {} open files; raise the hard limit (ulimit -Hn)", count));
  limit.rlim_cur = limit.rlim_max;
  VOW_CHECK(::setrlimit(RLIMIT_NOFILE, &limit) == 0, "setrlimit failed");
}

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
