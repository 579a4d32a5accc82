/// @file
/// The policy by which a transaction, a request or a saga step is retried.
#pragma once

#include <chrono>
#include <cstdint>

namespace vow {

/// A retry policy with exponential backoff. A transaction has none unless it sets run_options::retry.
///
/// @code
/// client.run("place-order", {.retry = {.max_attempts = 5}}, work);
/// @endcode
struct retry {
  /// The total number of attempts. The default spans several seconds, enough for a database restart.
  std::uint32_t max_attempts = 12;
  std::chrono::milliseconds initial_backoff{10};
  std::chrono::milliseconds max_backoff{2'000};

  /// Returns a policy with a single attempt.
  [[nodiscard]] static constexpr retry never() { return {.max_attempts = 1}; }
  /// Returns a policy whose backoff doubles after each attempt. Jitter shortens each delay by up to half.
  [[nodiscard]] static constexpr retry exponential(
      std::uint32_t max_attempts, std::chrono::milliseconds initial_backoff = std::chrono::milliseconds(10),
      std::chrono::milliseconds max_backoff = std::chrono::milliseconds(2'000)) {
    return {max_attempts, initial_backoff, max_backoff};
  }
};

}  // namespace vow
