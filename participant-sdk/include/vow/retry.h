/// @file
/// How often run() repeats its body after a rollback that is certain, and how long it waits in between.
#pragma once

#include <chrono>
#include <cstdint>

namespace vow {

/// A retry policy with exponential backoff.
struct retry {
  /// In all. By default they last for some seconds: long enough for a database that is started again.
  std::uint32_t attempts = 12;
  std::chrono::milliseconds first_wait{10};
  std::chrono::milliseconds longest_wait{2'000};

  /// The body runs once.
  [[nodiscard]] static constexpr retry never() { return {.attempts = 1}; }
  /// Each wait is twice as long as the one before; a random part of it, half at least, is waited.
  [[nodiscard]] static constexpr retry exponential(
      std::uint32_t attempts, std::chrono::milliseconds first_wait = std::chrono::milliseconds(20),
      std::chrono::milliseconds longest_wait = std::chrono::milliseconds(2'000)) {
    return {attempts, first_wait, longest_wait};
  }
};

}  // namespace vow
