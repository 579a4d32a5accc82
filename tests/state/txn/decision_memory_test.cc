// Compares the memory that decisions really take with the estimate that the state quota charges.
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "tests/state/txn/test_util.h"
#include "tests/support/heap.h"

namespace vow::txn {
namespace {

using namespace test;

class DecisionMemory : public ::testing::Test {
 protected:
  void SetUp() override {
    if (testing::heap_bytes() == 0) GTEST_SKIP() << "the allocator has no statistics";
    // Real IDs are random, and take more space than small numbers.
    decisions.bootstrap(0xfedcba98, Xid::max_epoch);
    before_ = testing::heap_bytes();
  }
  // Adds finished decisions from 100 sessions, 1,000 in each second. Every `long_interval`-th has a long timeout.
  void add(std::uint32_t count, std::size_t branches, std::uint32_t long_interval = ~0u) {
    Decide decide;
    for (std::size_t i = 0; i < branches; ++i)
      decide.branches.push_back({prep("0-" + std::to_string(i)), "database-" + std::to_string(i % 8)});
    for (; count > 0; --count) {
      ++sequence_;
      decide.timestamp_ms = begin_ms + sequence_ + 200;
      decide.xid = {0xfedcba98,
                    Xid::max_epoch,
                    term,
                    sequence_ % long_interval == 0 ? 3'600u : 60u,
                    begin_ms + sequence_,
                    1'000 + sequence_ % 100,
                    sequence_ / 100};
      for (ProposedBranch& proposed : decide.branches)
        proposed.preparation.nonce = Nonce(random_.between(1, max_nonce));
      ASSERT_EQ(decisions.decide(decide, Term(term)), Decisions::DecideResult::applied);
      decisions.finish({decide.timestamp_ms, {decide.xid}});
    }
  }
  void drop_short_ones() {
    const std::uint64_t now_ms = begin_ms + sequence_ + 122'000;
    while (decisions.advances_due(now_ms, 1) > 0) decisions.advance({now_ms, 0});
  }
  [[nodiscard]] std::size_t allocated() const { return testing::heap_bytes() - before_; }

  Decisions decisions;

 private:
  Random random_{1};
  std::size_t before_ = 0;
  std::uint32_t sequence_ = 0;
};

TEST_F(DecisionMemory, TwoBranchesTakeUnder100Bytes) {
  // The steps cover a whole cycle of the index's load factor.
  add(40'000, 2);
  for (int step = 0; step < 10; ++step) {
    add(4'000, 2);
    EXPECT_LT(allocated() / decisions.size(), 100u) << decisions.size();
    EXPECT_LE(allocated(), decisions.bytes()) << decisions.size();
  }
  EXPECT_LT(decisions.bytes() / decisions.size(), 105u);
  RecordProperty("bytes", std::to_string(allocated() / decisions.size()));
}

TEST_F(DecisionMemory, EstimateCovers256Branches) {
  add(1'000, 256);
  EXPECT_LE(allocated(), decisions.bytes());
  EXPECT_GT(allocated(), decisions.bytes() * 3 / 4);
}

TEST_F(DecisionMemory, IsReleasedEvenIfEachPageKeepsADecision) {
  add(50'000, 2, 50);
  const std::size_t full = allocated();
  drop_short_ones();
  ASSERT_EQ(decisions.size(), 1'000u);
  EXPECT_LT(allocated(), full / 7);
  add(49'000, 2);
  EXPECT_LE(allocated(), decisions.bytes()) << "the free slots are reused";
  decisions.check_invariants();
}

}  // namespace
}  // namespace vow::txn
