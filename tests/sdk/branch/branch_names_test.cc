// Tests branch names, which must be stable across retries and valid in every database.
#include <set>

#include <gtest/gtest.h>

#include "common/types/branch.h"
#include "common/types/xid.h"
#include "participant-sdk/cpp/propagation/context.h"
#include "participant-sdk/cpp/session/xid_generator.h"

#include "vow/branch.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

const std::string some_xid =
    txn::to_string(txn::Xid{.cluster_id = 7, .epoch = 1, .term = 2, .timeout_s = 60, .sequence = 9});

TEST(Preparation, NameFitsDatabaseLimit) {
  const preparation longest{some_xid, "0123456789", txn::max_nonce};
  EXPECT_EQ(longest.name().size(), 64u);
  EXPECT_EQ(longest.name(), "vow." + some_xid + ".0123456789.vvvvvvvv");
}

TEST(Preparation, ParsesOwnName) {
  for (const std::uint64_t nonce : {std::uint64_t{1}, std::uint64_t{12'345'678'901}, txn::max_nonce}) {
    const preparation original{some_xid, "a-b_9", nonce};
    preparation parsed;
    ASSERT_TRUE(preparation::parse(original.name(), parsed));
    EXPECT_EQ(parsed, original);
  }
}

TEST(Preparation, RejectsForeignNames) {
  const std::string valid = preparation{some_xid, "a", 1}.name();
  preparation parsed;
  ASSERT_TRUE(preparation::parse(valid, parsed));
  EXPECT_FALSE(preparation::parse("", parsed));
  EXPECT_FALSE(preparation::parse("xa-4711", parsed));
  EXPECT_FALSE(preparation::parse("Vow" + valid.substr(3), parsed));
  EXPECT_FALSE(preparation::parse(valid + "0", parsed));
  EXPECT_FALSE(preparation::parse(preparation({some_xid, "a", 0}).name(), parsed))
      << "0 is not a valid nonce";
  EXPECT_FALSE(preparation::parse(preparation({std::string(40, 'z'), "a", 1}).name(), parsed));
  EXPECT_FALSE(preparation::parse(preparation({some_xid, "", 1}).name(), parsed));
  EXPECT_FALSE(preparation::parse(preparation({some_xid, "A", 1}).name(), parsed));
  for (std::size_t size = 0; size < valid.size(); ++size)
    EXPECT_FALSE(preparation::parse(valid.substr(0, size), parsed));
  for (std::size_t dot = valid.find('.'); dot != std::string::npos; dot = valid.find('.', dot + 1)) {
    std::string other = valid;
    other[dot] = '-';
    EXPECT_FALSE(preparation::parse(other, parsed)) << other;
  }
}

TEST(Paths, DependOnlyOnCallAndResource) {
  std::set<std::string> names;
  for (const Path path :
       {root_path, call_path(root_path, 1), call_path(root_path, 2), call_path(call_path(root_path, 1), 1)}) {
    for (const char* resource : {"stock-db", "orders-db"}) {
      const std::string name = branch_name(path, resource);
      EXPECT_TRUE(txn::BranchName::parse(name).has_value()) << name;
      EXPECT_EQ(name, branch_name(path, resource));
      names.insert(name);
    }
  }
  EXPECT_EQ(names.size(), 8u);
}

class XidGeneratorTest : public ::testing::Test {
 protected:
  const XidGenerator::Instant start_{std::chrono::hours(1)};
  XidGenerator generator_{{.cluster_id = 7,
                           .epoch = 3,
                           .term = Term(2),
                           .number = txn::session_number(Term(2), 5),
                           .max_timeout_s = 100},
                          1'000'000,
                          start_};
};

TEST_F(XidGeneratorTest, GeneratesUniqueXids) {
  const auto first = generator_.next(1s, start_);
  const auto second = generator_.next(1s, start_);
  EXPECT_EQ(first->session, 5u);
  EXPECT_EQ(first->term, 2u);
  EXPECT_NE(first, second);
}

TEST_F(XidGeneratorTest, ExtrapolatesLeaderClock) {
  EXPECT_EQ(generator_.next(1s, start_ + 250ms)->begin_ms, 1'000'250u);
  generator_.update_clock(1'000'300, start_ + 260ms);
  EXPECT_EQ(generator_.next(1s, start_ + 270ms)->begin_ms, 1'000'310u);
  generator_.update_clock(900'000, start_ + 280ms);
  EXPECT_EQ(generator_.next(1s, start_ + 280ms)->begin_ms, 1'000'320u) << "the clock must be monotonic";
}

TEST_F(XidGeneratorTest, RoundsUpAndCapsTimeout) {
  EXPECT_EQ(generator_.next(1ms, start_)->timeout_s, 1u);
  EXPECT_EQ(generator_.next(1'001ms, start_)->timeout_s, 2u);
  EXPECT_EQ(generator_.next(1h, start_)->timeout_s, 100u);
}

}  // namespace
}  // namespace vow::sdk
