// Every reason and error code has a catalog entry.
#include "coordinator/cli/errors/catalog.h"

#include <filesystem>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/service/types/requests.h"

namespace vow::cli {
namespace {

using ::testing::IsEmpty;
using ::testing::Not;

// Returns the SDK error codes in the files under `directory`, which is relative to the repository root.
std::set<std::string> codes_in(const std::string& directory) {
  const std::regex code("VOW-5[0-2][0-9]{2}");
  std::set<std::string> codes;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    if (!file.is_regular_file()) continue;
    std::ostringstream text;
    text << std::ifstream(file.path()).rdbuf();
    const std::string content = text.str();
    for (std::sregex_iterator match(content.begin(), content.end(), code), end; match != end; ++match)
      codes.insert(match->str());
  }
  return codes;
}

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

TEST(Explain, EveryCodeOfTheParticipantSdkIsExplained) {
  const std::set<std::string> codes = codes_in("participant-sdk");
  EXPECT_THAT(codes, Not(IsEmpty()));
  for (const std::string& code : codes)
    EXPECT_NE(find_explanation(code), nullptr) << code << " is not explained";
}

TEST(Explain, OrdinaryVerdictsHaveNoCode) {
  EXPECT_EQ(error_code(txn::Verdict::committed), "");
  EXPECT_EQ(error_code(txn::Verdict::forgotten), "VOW-2004");
}

TEST(Explain, CodesAreUniqueAndSorted) {
  std::string_view last;
  for (const Explanation& entry : explanations()) {
    EXPECT_LT(last, entry.code);
    last = entry.code;
    EXPECT_THAT(entry.summary, Not(IsEmpty())) << entry.code;
    EXPECT_THAT(entry.cause, Not(IsEmpty())) << entry.code;
    EXPECT_THAT(entry.remedy, Not(IsEmpty())) << entry.code;
  }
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

const std::regex& rerun_advice() {
  static const std::regex pattern("run (it|the transaction|the work) again|be run again", std::regex::icase);
  return pattern;
}

// A saga step can be a whole transaction, so every code of the SDK can be reported for work that Vow retries.
TEST(Explain, SdkEntriesNeverAdviseUnconditionalRerun) {
  for (const Explanation& entry : explanations()) {
    if (!entry.code.starts_with("VOW-5") || entry.remedy.starts_with("Do not run")) continue;
    EXPECT_FALSE(std::regex_search(std::string(entry.remedy), rerun_advice())) << entry.code;
  }
  EXPECT_THAT(find_explanation("VOW-5230")->full_remedy(),
              ::testing::HasSubstr("phase two, recovery or a saga step, do not"));
}

TEST(Explain, SdkRemediesNeverAdviseRerun) {
  const std::regex comment_or_literal_break(R"(//[^\n]*|"\s+")");
  for (const auto& file : std::filesystem::recursive_directory_iterator("participant-sdk")) {
    if (file.path().filename() != "errors.h" && file.path().filename() != "error_mapping.cc") continue;
    std::ostringstream text;
    text << std::ifstream(file.path()).rdbuf();
    EXPECT_FALSE(
        std::regex_search(std::regex_replace(text.str(), comment_or_literal_break, ""), rerun_advice()))
        << file.path();
  }
}

}  // namespace
}  // namespace vow::cli
