// Polls for a condition that another thread or process establishes.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace vow {

// Returns false only if a check that started after the timeout fails, so a stalled thread cannot cause a
// false failure.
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
