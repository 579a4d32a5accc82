#include "participant-sdk/cpp/session/xid_generator.h"

#include <gtest/gtest.h>

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t now_ms = 1'800'000'000'000;
const XidGenerator::Session session{.cluster_id = 7,
                                    .epoch = 1,
                                    .term = Term(5),
                                    .number = txn::session_number(Term(5), 3),
                                    .max_timeout_s = 60};

// Invalid session parameters from a coordinator must not crash the process.
TEST(XidGenerator, RejectsOutOfRangeSession) {
  EXPECT_TRUE(XidGenerator::is_valid(session, now_ms));
  EXPECT_FALSE(XidGenerator::is_valid(session, 38'300'000'000'000)) << "the year 3183";
  const auto is_valid_after = [](auto change) {
    XidGenerator::Session other = session;
    change(other);
    return XidGenerator::is_valid(other, now_ms);
  };
  EXPECT_FALSE(is_valid_after([](auto& s) { s.epoch = 1u << 24; }));
  EXPECT_FALSE(is_valid_after([](auto& s) { s.term = Term(1u << 28); }));
  EXPECT_FALSE(is_valid_after([](auto& s) { s.term = Term(6); })) << "the session belongs to another term";
  EXPECT_FALSE(is_valid_after([](auto& s) { s.number = txn::session_number(Term(5), 0); }));
  EXPECT_FALSE(is_valid_after([](auto& s) { s.max_timeout_s = 0; }));
  EXPECT_FALSE(is_valid_after([](auto& s) { s.max_timeout_s = 1u << 18; }));
}

TEST(XidGenerator, IgnoresOutOfRangeClock) {
  const XidGenerator::Instant now{};
  XidGenerator generator(session, now_ms, now);
  generator.update_clock(now_ms + 500, now);
  EXPECT_EQ(generator.next(30s, now)->begin_ms, now_ms + 500);
  generator.update_clock(38'300'000'000'000, now);
  EXPECT_EQ(generator.next(30s, now)->begin_ms, now_ms + 500);
  EXPECT_EQ(to_string(*generator.next(30s, now)).size(), txn::Xid::text_size);
}

}  // namespace
}  // namespace vow::sdk
