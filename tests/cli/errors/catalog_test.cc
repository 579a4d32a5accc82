// Every reason and error code has a catalog entry.
#include "cli/errors/catalog.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/service/types/requests.h"
#include "tests/cli/terminal.h"

namespace vow::cli {
namespace {

TEST(Explain, EveryReasonHasACode) {
  // name() returns "none" for values that are not reasons.
  std::size_t reasons = 0;
  for (int number = 1; number < 100; ++number) {
    const auto reason = static_cast<txn::Reason>(number);
    if (txn::name(reason) == txn::name(txn::Reason::none)) continue;
    ++reasons;
    const Explanation* entry = find_explanation(std::to_string(2100 + number));
    ASSERT_NE(entry, nullptr) << txn::name(reason);
    EXPECT_EQ(entry->name, txn::name(reason));
  }
  EXPECT_GE(reasons, 18u);
}

TEST(Explain, EveryApiErrorHasACode) {
  for (int number = 1; number <= static_cast<int>(services::Error::Code::wrong_cluster); ++number) {
    const Explanation* entry = find_explanation(std::to_string(3000 + number));
    const std::string code_name = to_string(static_cast<wire::ErrorCode::type>(number));
    ASSERT_NE(entry, nullptr) << code_name;
    EXPECT_EQ(entry->name, code_name);
  }
}

TEST(Explain, EveryCodeOfAnEnumHasAnEnumerator) {
  for (const Explanation& entry : explanations()) {
    const int number = std::stoi(std::string(entry.code.substr(6)));
    if (entry.code.starts_with("VOW-20")) {
      EXPECT_TRUE(wire::_Verdict_VALUES_TO_NAMES.contains(number)) << entry.code;
    } else if (entry.code.starts_with("VOW-21")) {
      EXPECT_TRUE(wire::_Reason_VALUES_TO_NAMES.contains(number)) << entry.code;
    } else if (entry.code.starts_with("VOW-30")) {
      EXPECT_TRUE(wire::_ErrorCode_VALUES_TO_NAMES.contains(number)) << entry.code;
    }
  }
}

TEST(Explain, OrdinaryVerdictsHaveNoCode) {
  EXPECT_EQ(error_code(txn::Verdict::committed), "");
  EXPECT_EQ(error_code(txn::Verdict::forgotten), "VOW-2004");
}

TEST(Explain, FindsEntryByCodeOrName) {
  const Explanation* refused = find_explanation("VOW-2103");
  ASSERT_NE(refused, nullptr);
  EXPECT_EQ(refused->name, "vote_refused");
  EXPECT_EQ(find_explanation("vow-2103"), refused);
  EXPECT_EQ(find_explanation("2103"), refused);
  EXPECT_EQ(find_explanation("vote_refused"), refused);
  EXPECT_EQ(find_explanation("VOW-9999"), nullptr);
}

TEST(Explain, RetiredCodeShowsItsSuccessor) {
  EXPECT_EQ(run_vow({"explain", "vow-5013"}).out,
            "VOW-5013 is retired. This release reports its errors as VOW-5012.\n\n" +
                run_vow({"explain", "VOW-5012"}).out);
  EXPECT_THAT(run_vow({"explain", "5013", "-o", "json"}).out,
              ::testing::AllOf(::testing::HasSubstr(R"("code": "VOW-5012")"),
                               ::testing::HasSubstr(R"("retired_code": "VOW-5013")")));
  EXPECT_THAT(run_vow({"explain"}).out, ::testing::Not(::testing::HasSubstr("VOW-5013")));
}

TEST(Explain, RerunAdviceStatesItsConditions) {
  EXPECT_THAT(std::string(find_explanation("VOW-5230")->remedy),
              ::testing::HasSubstr("phase two, recovery or a saga step, do not"));
}

}  // namespace
}  // namespace vow::cli
