// A counting semaphore that blocks and wakes a thread with one system call each.
//
// A condition variable needs a third, because the woken thread takes its mutex as contended. The std::counting_semaphore
// of libstdc++ yields several times before it blocks.
#pragma once

#include <cerrno>

#include <semaphore.h>

namespace vow::sdk {

class Semaphore {
 public:
  Semaphore() { ::sem_init(&semaphore_, /*pshared=*/0, /*value=*/0); }
  ~Semaphore() { ::sem_destroy(&semaphore_); }
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  void release() { ::sem_post(&semaphore_); }
  void acquire() {
    while (::sem_wait(&semaphore_) != 0 && errno == EINTR) continue;
  }

 private:
  sem_t semaphore_{};
};

}  // namespace vow::sdk
