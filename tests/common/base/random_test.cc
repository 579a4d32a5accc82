#include "common/base/random.h"

#include <set>

#include <gtest/gtest.h>

namespace vow {
namespace {

TEST(Random, SameSeedGivesSameSequence) {
  Random a(42), b(42), c(43);
  bool differs = false;
  for (int i = 0; i < 100; ++i) {
    const auto x = a.next();
    EXPECT_EQ(x, b.next());
    differs = differs || x != c.next();
  }
  EXPECT_TRUE(differs);
}

TEST(Random, SequenceIsStable) {
  // A failing seed must remain reproducible across machines and versions.
  EXPECT_EQ(Random(0).next(), 0x99ec5f36cb75f2b4ULL);
}

TEST(Random, BetweenIsInclusive) {
  Random r(1);
  std::set<std::uint64_t> seen;
  for (int i = 0; i < 1000; ++i) seen.insert(r.between(3, 6));
  EXPECT_EQ(seen, (std::set<std::uint64_t>{3, 4, 5, 6}));
}

TEST(Random, ForkIsIndependentOfLaterDraws) {
  Random a(7), b(7);
  Random fork_a = a.fork(), fork_b = b.fork();
  (void)a.next();
  EXPECT_EQ(fork_a.next(), fork_b.next());
}

TEST(Random, ChanceMatchesProbability) {
  Random r(3);
  int hits = 0;
  for (int i = 0; i < 10'000; ++i) hits += r.chance(0.25) ? 1 : 0;
  EXPECT_GT(hits, 2200);
  EXPECT_LT(hits, 2800);
}

}  // namespace
}  // namespace vow
