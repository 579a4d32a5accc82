#include "common/types/xid.h"

#include <algorithm>
#include <set>

#include <gmock/gmock.h>

#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/random.h"
#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using test::make_xid;

Xid random_xid(Random& random) {
  // Favor boundary values, which expose overlap between adjacent fields.
  const auto any = [&](std::uint64_t max) {
    return random.chance(0.3) ? (random.chance(0.5) ? 0 : max) : random.between(0, max);
  };
  const auto any32 = [&](std::uint64_t max) { return static_cast<std::uint32_t>(any(max)); };
  return {.cluster_id = any32(0xffffffff),
          .epoch = any32(Xid::max_epoch),
          .term = any32(Xid::max_term),
          .timeout_s = any32(Xid::max_timeout_s),
          .begin_ms = any(Xid::max_begin_ms),
          .session = any32(Xid::max_session),
          .sequence = any32(Xid::max_sequence)};
}

TEST(XidTest, RoundTrips) {
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    const Xid xid = random_xid(random);
    const std::string text = to_string(xid);
    EXPECT_EQ(text.size(), Xid::text_size);
    ASSERT_EQ(parse_xid(text), xid) << text;
  }
}

// Databases store this encoding in the ids of prepared transactions.
TEST(XidTest, EncodingIsStable) {
  const Xid xid{.cluster_id = 0x89abcdef,
                .epoch = 0xfedcba,
                .term = 0x9876543,
                .timeout_s = 0x31234,
                .begin_ms = 0x2a5a5a5a5a5,
                .session = 0xabcdef1,
                .sequence = 0x8765432};
  EXPECT_EQ(to_string(xid), "h6lsrrsoepa3l5kmiqb9e4hkvreblaudtsc7cl1i");
}

TEST(XidTest, UsesOnlyDigitsAndLowercaseLetters) {
  Random random(2);
  for (int i = 0; i < 1'000; ++i) {
    EXPECT_THAT(to_string(random_xid(random)), ::testing::MatchesRegex("[0-9a-v]+"));
  }
}

TEST(XidTest, SortsLikeItsString) {
  Random random(3);
  for (int i = 0; i < 20'000; ++i) {
    const Xid first = random_xid(random);
    const Xid donor = random_xid(random);
    Xid other = first;
    // Share most fields, so that each field sometimes decides the order.
    if (random.chance(0.2)) other.cluster_id = donor.cluster_id;
    if (random.chance(0.2)) other.epoch = donor.epoch;
    if (random.chance(0.2)) other.term = donor.term;
    if (random.chance(0.5)) other.begin_ms = donor.begin_ms;
    if (random.chance(0.5)) other.timeout_s = donor.timeout_s;
    if (random.chance(0.5)) other.session = donor.session;
    if (random.chance(0.5)) other.sequence = donor.sequence;
    ASSERT_EQ(first < other, to_string(first) < to_string(other));
    ASSERT_EQ(first == other, to_string(first) == to_string(other));
  }
}

TEST(XidTest, SortsByBeginTimeWithinClusterAndTerm) {
  Xid earlier = make_xid(900);
  Xid later = make_xid(1);
  later.begin_ms = earlier.begin_ms + 1;
  earlier.session = Xid::max_session;
  earlier.timeout_s = Xid::max_timeout_s;
  EXPECT_LT(to_string(earlier), to_string(later));
}

TEST(XidTest, FitsIn64ByteNameWithBranchAndNonce) {
  const std::string name = "vow." + to_string(make_xid()) + "." + std::string(BranchName::max_size, 'b') +
                           "." + std::string(8, '0');  // 40 bits at five per character
  EXPECT_LE(name.size(), 64u);
}

TEST(XidTest, RejectsOutOfRangeField) {
  make_checks_throw();
  const auto modified_xid = [](auto change) {
    Xid xid = make_xid();
    change(xid);
    return xid;
  };
  EXPECT_THROW((void)to_string(modified_xid([](Xid& x) { x.epoch = Xid::max_epoch + 1; })), CheckFailed);
  EXPECT_THROW((void)to_string(modified_xid([](Xid& x) { x.term = Xid::max_term + 1; })), CheckFailed);
  EXPECT_THROW((void)to_string(modified_xid([](Xid& x) { x.begin_ms = Xid::max_begin_ms + 1; })),
               CheckFailed);
  EXPECT_THROW((void)to_string(modified_xid([](Xid& x) { x.timeout_s = Xid::max_timeout_s + 1; })),
               CheckFailed);
  EXPECT_THROW((void)to_string(modified_xid([](Xid& x) { x.session = Xid::max_session + 1; })), CheckFailed);
  EXPECT_THROW((void)to_string(modified_xid([](Xid& x) { x.sequence = Xid::max_sequence + 1; })),
               CheckFailed);
}

TEST(XidTest, RejectsInvalidStrings) {
  const std::string good = to_string(make_xid());
  ASSERT_TRUE(parse_xid(good));
  EXPECT_FALSE(parse_xid(""));
  EXPECT_FALSE(parse_xid(good.substr(1)));
  EXPECT_FALSE(parse_xid(good + "0"));
  for (const char junk : {'w', 'z', 'A', 'V', ' ', '-', '.', '\0', '\n', '\x80', '\xff'}) {
    for (const std::size_t position : {0u, 17u, 39u}) {
      std::string text = good;
      text[position] = junk;
      EXPECT_FALSE(parse_xid(text)) << static_cast<int>(junk) << " at " << position;
    }
  }
}

TEST(XidTest, DeadlineIsBeginPlusTimeout) {
  EXPECT_EQ(make_xid().deadline_ms(), test::begin_ms + 30'000);
  Xid last = make_xid();
  last.begin_ms = Xid::max_begin_ms;
  last.timeout_s = Xid::max_timeout_s;
  EXPECT_GT(last.deadline_ms(), last.begin_ms) << "the sum does not wrap around";
}

TEST(SessionNumberTest, EncodesTermAndIndex) {
  for (const std::uint32_t term : {1u, 7u, Xid::max_term}) {
    for (const std::uint32_t index : {1u, 9u, Xid::max_session}) {
      const SessionNumber session = session_number(Term(term), index);
      EXPECT_EQ(session_term(session), Term(term));
      EXPECT_EQ(session_index(session), index);
      EXPECT_LE(session.value(), max_session_number);
    }
  }
}

TEST(BranchNameTest, ValidatesLengthAndCharacters) {
  for (const char* good : {"a", "0", "z9_-", "0123456789"}) {
    ASSERT_TRUE(BranchName::parse(good)) << good;
    EXPECT_EQ(BranchName::parse(good)->view(), good);
  }
  for (const char* bad : {"", "01234567890", "A", "a.b", "a b", "a'", "\xc3\xa4"})
    EXPECT_FALSE(BranchName::parse(bad)) << bad;
}

TEST(XidHash, CollisionsDoNotSurviveAnotherKey) {
  const auto bucket_of = [](std::uint32_t sequence) {
    return std::hash<Xid>{}({.sequence = sequence}) % 256;
  };
  std::vector<std::uint32_t> colliding;
  for (std::uint32_t sequence = 0; colliding.size() < 100; ++sequence) {
    if (bucket_of(sequence) == 0) colliding.push_back(sequence);
  }

  set_hash_key(0x5eed5eed5eed5eed);
  std::set<std::size_t> buckets;
  for (const std::uint32_t sequence : colliding) buckets.insert(bucket_of(sequence));
  set_hash_key(0);

  EXPECT_GT(buckets.size(), 60u);
}

}  // namespace
}  // namespace vow::txn
