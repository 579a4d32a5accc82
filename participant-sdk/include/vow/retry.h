/// @file
/// The policy by which client::run() retries after a definite rollback.
#pragma once

#include <chrono>
#include <cstdint>

namespace vow {

/// A retry policy with exponential backoff.
struct retry {
  /// The total number of attempts. The default spans several seconds, enough for a database restart.
  std::uint32_t attempts = 12;
  std::chrono::milliseconds first_wait{10};
  std::chrono::milliseconds longest_wait{2'000};

  /// Returns a policy with a single attempt.
  [[nodiscard]] static constexpr retry never() { return {.attempts = 1}; }
  /// Returns a policy whose backoff doubles after each attempt. Jitter shortens each delay by up to half.
  [[nodiscard]] static constexpr retry exponential(
      std::uint32_t attempts, std::chrono::milliseconds first_wait = std::chrono::milliseconds(20),
      std::chrono::milliseconds longest_wait = std::chrono::milliseconds(2'000)) {
    return {attempts, first_wait, longest_wait};
  }
};

}  // namespace vow
