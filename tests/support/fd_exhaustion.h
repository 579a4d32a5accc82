// Simulates file descriptor exhaustion.
#pragma once

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "coordinator/common/base/check.h"

namespace vow::testing {

// Prevents the process from opening files during its lifetime.
class NoFileLeft {
 public:
  NoFileLeft() {
    VOW_CHECK(::getrlimit(RLIMIT_NOFILE, &before_) == 0, "getrlimit failed");
    const int lowest_free = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    ::close(lowest_free);
    rlimit limit = before_;
    limit.rlim_cur = static_cast<rlim_t>(lowest_free);
    VOW_CHECK(::setrlimit(RLIMIT_NOFILE, &limit) == 0, "setrlimit failed");
  }
  ~NoFileLeft() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  NoFileLeft(const NoFileLeft&) = delete;
  NoFileLeft& operator=(const NoFileLeft&) = delete;

 private:
  rlimit before_{};
};

}  // namespace vow::testing
