#include "common/base/check.h"

#include <gtest/gtest.h>

#include "common/base/ids.h"
#include "common/base/result.h"

namespace vow {
namespace {

TEST(Check, AbortsWithMessage) {
  EXPECT_DEATH(VOW_CHECK(1 + 1 == 3, "the sum was {}", 1 + 1), "check failed: 1 \\+ 1 == 3: the sum was 2");
}

TEST(Check, NamesTheInnermostContext) {
  const CheckContext outer([] { return std::string("applying entry 7"); });
  {
    const CheckContext inner([] { return std::string("reading"); });
    EXPECT_DEATH(VOW_CHECK(false, "broken"), "broken \\(while reading\\)");
  }
  EXPECT_DEATH(VOW_CHECK(false, "broken"), "broken \\(while applying entry 7\\)");
}

TEST(Check, ThrowsWhenConfigured) {
  EXPECT_EXIT(
      {
        make_checks_throw();
        try {
          VOW_CHECK(false, "caught");
        } catch (const CheckFailed&) {
          std::exit(7);
        }
      },
      testing::ExitedWithCode(7), "");
}

TEST(Result, HoldsValueOrError) {
  const Result<int, std::string> good = 5;
  const Result<int, std::string> bad = Failure{std::string("no disk")};
  EXPECT_EQ(good.value(), 5);
  EXPECT_EQ(bad.error(), "no disk");
  EXPECT_DEATH((void)bad.value(), "called on a failed result");
  EXPECT_DEATH((void)good.error(), "called on a successful result");
}

TEST(Number, DifferenceNeverWrapsAround) {
  EXPECT_EQ(Index(3) - Index(5), 0U);
  EXPECT_EQ(Index(5) - Index(3), 2U);
  EXPECT_EQ(Index(0).prev(), Index(0));
}

}  // namespace
}  // namespace vow
