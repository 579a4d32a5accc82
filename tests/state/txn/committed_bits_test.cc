#include "coordinator/state/txn/committed_bits.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "tests/state/txn/digest.h"
#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using test::make_xid;

constexpr std::uint32_t chunk = CommittedBits::chunk_bits;

// Returns xids that often share a chunk, and that vary in every field of the chunk key.
Xid random_xid(Random& random) {
  Xid xid = make_xid(static_cast<std::uint32_t>(random.below(3) * chunk + random.below(4) * 300));
  xid.term += static_cast<std::uint32_t>(random.below(2));
  xid.session += static_cast<std::uint32_t>(random.below(3));
  // The begin time follows from the other fields, because a session never reuses a sequence number.
  xid.begin_ms += (xid.sequence * 7 + xid.session * 13 + xid.term) % 50 * std::uint64_t{1'000};
  return xid;
}

std::vector<Xid> random_xids(std::uint64_t seed, std::size_t count) {
  Random random(seed);
  std::vector<Xid> xids;
  while (xids.size() < count) xids.push_back(random_xid(random));
  return xids;
}

CommittedBits make_bits(const std::vector<Xid>& xids) {
  CommittedBits bits;
  for (const Xid& xid : xids) bits.set(xid, xid.deadline_ms());
  return bits;
}

TEST(CommittedBits, MatchModel) {
  CommittedBits bits;
  std::set<Xid> model;
  Random random(1);
  for (int i = 0; i < 4'000; ++i) {
    const Xid xid = random_xid(random);
    ASSERT_EQ(bits.contains(xid), model.contains(xid)) << to_string(xid);
    if (random.chance(0.05)) {
      bits.set(xid, xid.deadline_ms());
      model.insert(xid);
    }
  }
  EXPECT_GT(model.size(), 60u);
}

TEST(CommittedBits, DistinguishChunkBoundaries) {
  const CommittedBits bits = make_bits({make_xid(chunk - 1), make_xid(Xid::max_sequence)});
  EXPECT_TRUE(bits.contains(make_xid(chunk - 1)));
  EXPECT_TRUE(bits.contains(make_xid(Xid::max_sequence)));
  EXPECT_FALSE(bits.contains(make_xid(chunk)));
  EXPECT_FALSE(bits.contains(make_xid(0)));
}

TEST(CommittedBits, DropWholeChunksBeforeHorizon) {
  Random random(2);
  const std::vector<Xid> xids = random_xids(3, 200);
  for (int i = 0; i < 50; ++i) {
    CommittedBits bits = make_bits(xids);
    const std::uint64_t horizon = test::deadline_ms + random.below(60'000);
    bits.drop_before(horizon);
    for (const Xid& xid : xids) {
      const bool chunk_is_old = std::all_of(xids.begin(), xids.end(), [&](const Xid& other) {
        const bool same_chunk = other.term == xid.term && other.session == xid.session &&
                                other.sequence / chunk == xid.sequence / chunk;
        return !same_chunk || other.deadline_ms() < horizon;
      });
      ASSERT_EQ(bits.contains(xid), !chunk_is_old);
    }
  }
}

TEST(CommittedBits, KeepDeadlineEqualToHorizon) {
  CommittedBits bits = make_bits({make_xid()});
  bits.drop_before(make_xid().deadline_ms());
  EXPECT_TRUE(bits.contains(make_xid()));
  bits.drop_before(make_xid().deadline_ms() + 1);
  EXPECT_FALSE(bits.contains(make_xid()));
}

TEST(CommittedBits, FreeDroppedChunks) {
  CommittedBits bits = make_bits(random_xids(4, 300));
  EXPECT_GT(bits.bytes(), 0u);
  bits.drop_before(~std::uint64_t{0});
  EXPECT_EQ(bits.bytes(), 0u);
}

TEST(CommittedBits, MedianExpirySplitsChunksInHalf) {
  EXPECT_EQ(CommittedBits().median_expiry_ms(), 0u);
  CommittedBits bits;
  for (std::uint32_t i = 0; i < 10; ++i) {
    Xid xid = make_xid(i * chunk);
    xid.begin_ms += i * std::uint64_t{60'000};
    bits.set(xid, xid.deadline_ms());
  }
  const std::size_t before = bits.bytes();
  bits.drop_before(bits.median_expiry_ms());
  EXPECT_EQ(bits.bytes(), before / 2);
}

// Computes the expected value by sorting all chunks.
std::uint64_t expected_median_expiry(const PagedArray<CommittedBits::Chunk>::Frozen& chunks) {
  std::vector<std::uint64_t> minutes;
  for (std::size_t slot = 0; slot < chunks.slots(); ++slot) {
    if (const CommittedBits::Chunk* item = chunks.at(slot)) minutes.push_back(item->max_deadline_ms / 60'000);
  }
  std::sort(minutes.begin(), minutes.end());
  return minutes.empty() ? 0 : (minutes[(minutes.size() - 1) / 2] + 1) * 60'000;
}

TEST(CommittedBits, MedianExpiryMatchesModel) {
  Random random(8);
  CommittedBits bits;
  for (int i = 0; i < 2'000; ++i) {
    Xid xid = make_xid(static_cast<std::uint32_t>(random.below(100)) * chunk);
    xid.begin_ms += static_cast<std::uint64_t>(i) * 3'000 + random.below(600'000);
    bits.set(xid, xid.deadline_ms());
    if (random.chance(0.01)) bits.drop_before(bits.median_expiry_ms());
    if (random.chance(0.01)) {
      CommittedBits loaded;
      const auto frozen = bits.freeze();
      for (std::size_t slot = 0; slot < frozen.slots(); ++slot) {
        if (const CommittedBits::Chunk* item = frozen.at(slot)) loaded.restore(*item);
      }
      bits = std::move(loaded);
    }
    ASSERT_EQ(bits.median_expiry_ms(), expected_median_expiry(bits.freeze())) << "step " << i;
  }
}

// A leader calls this on every tick while the bitmaps exceed their budget. Scanning all chunks would make
// this test take a minute.
TEST(CommittedBits, MedianExpiryDoesNotScanChunks) {
  CommittedBits bits;
  for (std::uint32_t i = 0; i < 200'000; ++i) {
    Xid xid = make_xid(i * chunk);
    xid.begin_ms += i;
    bits.set(xid, xid.deadline_ms());
  }
  const auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < 10'000; ++i) ASSERT_GT(bits.median_expiry_ms(), test::deadline_ms);
  EXPECT_LT(std::chrono::steady_clock::now() - start, std::chrono::seconds(2));
}

TEST(CommittedBits, DigestIsOrderIndependent) {
  std::vector<Xid> xids = random_xids(5, 300);
  const std::uint64_t digest = digest_of(make_bits(xids));
  std::reverse(xids.begin(), xids.end());
  EXPECT_EQ(digest_of(make_bits(xids)), digest);
  std::sort(xids.begin(), xids.end());
  EXPECT_EQ(digest_of(make_bits(xids)), digest);
}

TEST(CommittedBits, DigestDependsOnEveryBit) {
  const CommittedBits item = make_bits({make_xid(5)});
  EXPECT_NE(digest_of(item), digest_of(CommittedBits()));
  EXPECT_NE(digest_of(item), digest_of(make_bits({make_xid(6)})));
  EXPECT_NE(digest_of(item), digest_of(make_bits({make_xid(5), make_xid(6)})));
}

TEST(CommittedBits, SnapshotIgnoresLaterChanges) {
  const std::vector<Xid> before = random_xids(6, 200);
  CommittedBits bits = make_bits(before);
  const auto frozen = bits.freeze();
  for (const Xid& xid : random_xids(7, 200)) bits.set(xid, xid.deadline_ms());

  CommittedBits restored;
  for (std::size_t slot = 0; slot < frozen.slots(); ++slot) {
    if (const CommittedBits::Chunk* item = frozen.at(slot)) restored.restore(*item);
  }
  EXPECT_EQ(digest_of(restored), digest_of(make_bits(before)));
  EXPECT_NE(digest_of(restored), digest_of(bits));
}

}  // namespace
}  // namespace vow::txn
