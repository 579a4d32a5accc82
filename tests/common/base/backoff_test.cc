#include "common/base/backoff.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace vow {
namespace {

TEST(Backoff, DoublesUpToCapWithJitter) {
  const BackoffOptions options{.first_ms = 50, .cap_ms = 30'000};
  Random random(1);
  std::uint64_t limit_ms = 50;
  for (std::uint32_t failures = 1; failures <= 255; ++failures) {
    std::uint64_t min_ms = ~std::uint64_t{0};
    std::uint64_t max_ms = 0;
    for (int i = 0; i < 200; ++i) {
      const std::uint64_t delay_ms = backoff_ms(options, failures, random);
      min_ms = std::min(min_ms, delay_ms);
      max_ms = std::max(max_ms, delay_ms);
    }
    EXPECT_GE(min_ms, limit_ms / 2) << failures;
    EXPECT_LE(max_ms, limit_ms) << failures;
    EXPECT_GT(max_ms, min_ms) << "delays must be jittered";
    limit_ms = std::min<std::uint64_t>(limit_ms * 2, 30'000);
  }
}

TEST(Backoff, IsNeverZero) {
  Random random(1);
  EXPECT_GE(backoff_ms({.first_ms = 0, .cap_ms = 0}, 1, random), 1u);
}

TEST(Backoff, MaximumIsExactAndDoesNotOverflow) {
  EXPECT_EQ(max_backoff_ms({50, 1'000}, 1), 50u);
  EXPECT_EQ(max_backoff_ms({50, 1'000}, 5), 800u);
  EXPECT_EQ(max_backoff_ms({50, 1'000}, 6), 1'000u);
  EXPECT_EQ(max_backoff_ms({0, 1'000}, 100), 0u);
  EXPECT_EQ(max_backoff_ms({2, ~std::uint64_t{0}}, 100), ~std::uint64_t{0});
}

}  // namespace
}  // namespace vow
