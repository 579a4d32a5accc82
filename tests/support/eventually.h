// Waiting for what other threads or processes bring about. It pauses between looks, to leave the processors to them.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace vow {

// False only after a look that began when the time was over, however long this thread was held up before.
inline bool eventually(const std::function<bool()>& holds,
                       std::chrono::milliseconds every = std::chrono::milliseconds(1),
                       std::chrono::milliseconds within = std::chrono::seconds(30)) {
  const auto until = std::chrono::steady_clock::now() + within;
  while (std::chrono::steady_clock::now() < until) {
    if (holds()) return true;
    std::this_thread::sleep_for(every);
  }
  return holds();
}

}  // namespace vow
