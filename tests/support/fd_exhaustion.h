// As when clients have taken all the files that a process may open.
#pragma once

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "coordinator/common/base/check.h"

namespace vow::testing {

// While it lives, this process can open no file.
class NoFileLeft {
 public:
  NoFileLeft() {
    VOW_CHECK(::getrlimit(RLIMIT_NOFILE, &before_) == 0, "no limit of open files is told");
    const int lowest_free = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    ::close(lowest_free);
    rlimit limit = before_;
    limit.rlim_cur = static_cast<rlim_t>(lowest_free);
    VOW_CHECK(::setrlimit(RLIMIT_NOFILE, &limit) == 0, "the limit of open files stays");
  }
  ~NoFileLeft() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  NoFileLeft(const NoFileLeft&) = delete;
  NoFileLeft& operator=(const NoFileLeft&) = delete;

 private:
  rlimit before_{};
};

}  // namespace vow::testing
