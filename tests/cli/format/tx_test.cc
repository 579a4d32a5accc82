// Output of `vow tx show`.
#include "cli/format/tx.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/format/json.h"
#include "cli/format/table.h"
#include "common/types/wire_states.h"
#include "coordinator/api/calls/json.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

struct Fields {
  std::string state = "open";
  std::string reason{};
  std::string blocked_on{};
  std::string branches{};
  std::string forced{};
};

wire::TransactionInfo make_transaction(const Fields& fields) {
  const std::string text = R"({"xid":"xid0","name":"","message":"","end_time_ms":0,"state":")" +
                           fields.state + R"(","reason":")" + fields.reason + R"(","blocked_on":")" +
                           fields.blocked_on + R"(","start_time_ms":10000,"deadline_ms":70000,"branches":[)" +
                           fields.branches + R"(],"forced":[)" + fields.forced + "]}";
  wire::TransactionInfo parsed;
  api::ValidationError parse_error;
  EXPECT_TRUE(api::from_json(*json::Text::parse_body(text), parsed, parse_error)) << parse_error.text();
  return parsed;
}

std::string render(const Fields& fields, std::int64_t now_ms = 22'000) {
  return describe(make_transaction(fields), now_ms, /*color=*/false);
}

const std::string failing_branch =
    R"({"branch":"b1","nonce":99,"resource":"payments-db","state":"prepared","attempts":3,
        "last_error":"connection refused","next_attempt_in_ms":2000})";

TEST(Describe, FormatsFailingTransaction) {
  EXPECT_EQ(render({.state = "committing",
                    .reason = "",
                    .blocked_on = "branch b1 of payments-db to commit: attempt 3 failed",
                    .branches = failing_branch,
                    .forced = ""}),
            "Transaction xid0\n"
            "State: committing (the commit is final; not all branches have confirmed it)\n"
            "Started 12s ago; deadline in 48s.\n"
            "Blocked on: branch b1 of payments-db to commit: attempt 3 failed\n"
            "\n"
            "BRANCH  RESOURCE     STATE     ATTEMPTS  RETRY IN  LAST ERROR          NONCE\n"
            "b1      payments-db  prepared  3         2.0s      connection refused  99\n"
            "\n"
            "The branch is retried automatically. To retry immediately: vow tx retry xid0 --reason ...\n"
            "If it can never succeed, commit it manually in its database. Once it is no longer prepared "
            "there, run:\n"
            "  vow tx force-branch xid0 b1 --committed --reason ...\n");
}

TEST(Describe, ShowsRowsAndErrorsOfRegisteredBranches) {
  const std::string text = render(
      {.state = "rolling_back",
       .branches =
           R"({"branch":"42","nonce":0,"resource":"jdbc:postgresql://db/shop","state":"prepared","attempts":1,
           "last_error":"dirty row","next_attempt_in_ms":2000,"protocol":"at","application":"orders",
           "locked_rows":2,"row_summary":"account:1,2"})"});
  EXPECT_THAT(
      text, HasSubstr("BRANCH  MODE  APPLICATION  STATE     ATTEMPTS  RETRY IN  RESOURCE\n"
                      "42      at    orders       prepared  1         2.0s      jdbc:postgresql://db/shop\n\n"
                      "Branch 42 locks 2 rows: account:1,2\n"
                      "Branch 42 failed: dirty row\n"));
  EXPECT_THAT(
      text, AllOf(HasSubstr("vow explain branch_blocked"), HasSubstr("force-branch xid0 42 --rolled-back")));
}

TEST(Describe, DescribesEveryState) {
  for (const std::string_view known : enum_names<wire::TransactionState>) {
    const std::string state(known);
    EXPECT_THAT(render({.state = state}), HasSubstr("State: " + state + " ("));
  }
  EXPECT_THAT(render({.state = "of_a_later_version"}), HasSubstr("State: of_a_later_version\n"));
}

TEST(Describe, DistinguishesRollingBackFromRolledBack) {
  EXPECT_THAT(render({.state = "rolling_back"}), HasSubstr("not all branches have confirmed"));
  EXPECT_THAT(render({.state = "rolled_back"}), HasSubstr("State: rolled_back (final)"));
}

TEST(Describe, ExplainsTheReason) {
  EXPECT_THAT(render({.state = "rolled_back", .reason = "vote_refused"}),
              AllOf(HasSubstr("A branch voted against the commit."), HasSubstr("vow explain VOW-2103")));
  EXPECT_THAT(render({.state = "rolled_back", .reason = "of_a_later_version"}),
              HasSubstr("of_a_later_version"));
}

TEST(Describe, SeparatesBranchThatStartsWithHyphenFromFlags) {
  std::string tcc_branch = failing_branch;
  tcc_branch.replace(tcc_branch.find("b1"), 2, "-b1");
  EXPECT_THAT(render({.state = "committing", .branches = tcc_branch}),
              HasSubstr("vow tx force-branch --committed --reason ... -- xid0 -b1\n"));
}

TEST(Describe, SuggestsResolvingWithDecidedOutcome) {
  EXPECT_THAT(render({.state = "rolling_back", .branches = failing_branch}), HasSubstr("b1 --rolled-back"));
  EXPECT_THAT(render({.state = "open", .branches = failing_branch}), Not(HasSubstr("vow tx force-branch")));
}

TEST(Describe, SuggestsNoCommandForABranchThatOnlyRecoveryKnows) {
  const std::string text = render(
      {.state = "rolled_back", .branches = R"({"branch":"b1","nonce":99,"resource":"db","state":"prepared",
                                       "attempts":0,"last_error":"permission denied","next_attempt_in_ms":0})"});
  EXPECT_THAT(text, AllOf(HasSubstr("permission denied"), HasSubstr("in each recovery scan"),
                          Not(HasSubstr("vow tx"))));
}

TEST(Describe, ShowsForcedBranches) {
  EXPECT_THAT(
      render(
          {.state = "committed",
           .forced =
               R"({"branch":"b1","committed":false,"at_ms":12000,"operator_name":"ann@ops","reason":"disk lost"})"}),
      HasSubstr("Branch b1 was forced by ann@ops as rolled back 10s ago: disk lost\n"));
}

TEST(Describe, ToleratesClockSkew) {
  EXPECT_THAT(render({}, 9'000), HasSubstr("Started just now; deadline in 1m 1s."));
  EXPECT_THAT(render({}, 75'000), HasSubstr("deadline passed 5.0s ago."));
}

TEST(Describe, StripsControlCharacters) {
  EXPECT_THAT(render({.blocked_on = R"(\u001b[2J\nmore)"}), HasSubstr("Blocked on:  [2J more\n"));
}

TEST(IsFinished, RequiresDecisionAndNoBlocker) {
  EXPECT_FALSE(is_finished(make_transaction({.state = "open"})));
  EXPECT_FALSE(is_finished(make_transaction({.state = "in_doubt"})));
  EXPECT_FALSE(is_finished(make_transaction({.state = "of_a_later_version"})));
  EXPECT_FALSE(is_finished(make_transaction({.state = "committing"})));
  EXPECT_FALSE(is_finished(make_transaction({.state = "rolling_back"})));
  EXPECT_FALSE(is_finished(make_transaction({.state = "committed", .blocked_on = "the leader"})));
  EXPECT_TRUE(is_finished(make_transaction({.state = "committed"})));
  EXPECT_TRUE(is_finished(make_transaction({.state = "rolled_back"})));
}

TEST(Table, AlignsColumnsByCharacters) {
  Table table({"A", "B"});
  table.row({"größe", "1"});
  table.row({"x", ""});
  EXPECT_EQ(table.text(false), "A      B\ngröße  1\nx\n");
}

}  // namespace
}  // namespace vow::cli
