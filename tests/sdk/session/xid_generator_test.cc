#include "participant-sdk/session/xid_generator.h"

#include <gtest/gtest.h>

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t now_ms = 1'800'000'000'000;
const Minter::Session session{.cell = 7,
                              .incarnation = 1,
                              .term = Term(5),
                              .number = txn::session_number(Term(5), 3),
                              .timeout_s_max = 60};

// Invalid session parameters from a coordinator must not crash the process.
TEST(Minter, RejectsOutOfRangeSession) {
  EXPECT_TRUE(Minter::is_possible(session, now_ms));
  EXPECT_FALSE(Minter::is_possible(session, 38'300'000'000'000)) << "the year 3183";
  const auto possible = [](auto change) {
    Minter::Session other = session;
    change(other);
    return Minter::is_possible(other, now_ms);
  };
  EXPECT_FALSE(possible([](auto& s) { s.incarnation = 1u << 24; }));
  EXPECT_FALSE(possible([](auto& s) { s.term = Term(1u << 28); }));
  EXPECT_FALSE(possible([](auto& s) { s.term = Term(6); })) << "the session belongs to another term";
  EXPECT_FALSE(possible([](auto& s) { s.number = txn::session_number(Term(5), 0); }));
  EXPECT_FALSE(possible([](auto& s) { s.timeout_s_max = 0; }));
  EXPECT_FALSE(possible([](auto& s) { s.timeout_s_max = 1u << 18; }));
}

TEST(Minter, IgnoresOutOfRangeClock) {
  const Minter::Instant now{};
  Minter minter(session, now_ms, now);
  minter.clock(now_ms + 500, now);
  EXPECT_EQ(minter.next(30s, now)->begin_ms, now_ms + 500);
  minter.clock(38'300'000'000'000, now);
  EXPECT_EQ(minter.next(30s, now)->begin_ms, now_ms + 500);
  EXPECT_EQ(to_string(*minter.next(30s, now)).size(), txn::Xid::text_size);
}

}  // namespace
}  // namespace vow::sdk
