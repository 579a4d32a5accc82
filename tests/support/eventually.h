// Polls for a condition that another thread or process establishes.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace vow {

// Returns false only if a check that started after the timeout fails, so a stalled thread cannot cause a
// false failure.
inline bool eventually(const std::function<bool()>& condition,
                       std::chrono::milliseconds interval = std::chrono::milliseconds(1),
                       std::chrono::milliseconds timeout = std::chrono::seconds(30)) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (std::chrono::steady_clock::now() < deadline) {
    if (condition()) return true;
    std::this_thread::sleep_for(interval);
  }
  return condition();
}

}  // namespace vow
