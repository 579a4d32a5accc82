// vow tx
#include <tuple>

#include "coordinator/state/txn/open_transactions.h"
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

const std::string path = "/v1/transactions/" + xid;

std::string transaction(const std::string& state, const std::string& waiting_for,
                        const std::string& branches = "") {
  return R"({"xid":")" + xid + R"(","state":")" + state + R"(","reason":"","waiting_for":")" + waiting_for +
         R"(","begun_ms":1000,"deadline_ms":61000,"ended_ms":0,"name":"order","message":"","branches":[)" +
         branches + R"(],"forced":[]})";
}

TEST_F(Verbs, ListShowsBlockedOn) {
  node_.answer(
      "GET", "/v1/transactions",
      R"({"node":"1","is_leader":true,"transactions":[)" + transaction("open", "its initiator") + "]}");
  const Said said = say({"tx", "list"});
  EXPECT_EQ(said.exit, Exit::ok) << said.err;
  EXPECT_THAT(said.out, ContainsRegex(xid + " +order +open +.* ago +0 +its initiator\n"));
}

TEST_F(Verbs, ListSendsFilters) {
  node_.answer("GET", "/v1/transactions?state=open&resource=a%20b&limit=5",
               R"({"node":"1","is_leader":true,"transactions":[]})");
  const Said said = say({"tx", "list", "--state", "open", "--resource", "a b", "--limit", "5"});
  EXPECT_EQ(said.out, "No transactions found.\n") << said.err;
}

TEST_F(Verbs, ListFromFollowerIsPartial) {
  node_.answer("GET", "/v1/transactions", R"({"node":"1","is_leader":false,"transactions":[]})");
  const Said said = say({"tx", "list"});
  EXPECT_EQ(said.exit, Exit::degraded);
  EXPECT_THAT(said.err, HasSubstr("partial"));
}

TEST_F(Verbs, JsonOutputMatchesResponse) {
  node_.answer("GET", path, transaction("open", "its initiator"));
  EXPECT_THAT(say({"tx", "show", xid, "-o", "json"}).out,
              AllOf(HasSubstr("\"state\": \"open\""), HasSubstr("\"begun_ms\": 1000")));
}

TEST_F(Verbs, ShowPrintsBlockedOn) {
  node_.answer("GET", path, transaction("deciding", "a majority of the nodes"));
  const Said said = say({"tx", "show", xid});
  EXPECT_EQ(said.exit, Exit::ok);
  EXPECT_THAT(said.out, HasSubstr("Blocked on: a majority of the nodes\n"));
}

TEST_F(Verbs, UnknownOutcomeHasOwnExitStatus) {
  node_.answer("GET", path, transaction("unknown", ""));
  EXPECT_EQ(say({"tx", "show", xid}).exit, Exit::unknown);
}

TEST_F(Verbs, RejectsInvalidXidLocally) {
  const Said said = say({"tx", "show", "42"});
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.err, HasSubstr("'42' is not a transaction ID"));
  EXPECT_THAT(node_.asked(), IsEmpty());
}

TEST_F(Verbs, RejectsResponseWithMissingFields) {
  node_.answer("GET", path, R"({"xid":")" + xid + R"("})");
  EXPECT_THAT(say({"tx", "show", xid}).err, AllOf(HasSubstr("VOW-4004"), HasSubstr("state: expected")));
}

TEST_F(Verbs, WatchEndsWithTheTransaction) {
  node_.answer("GET", path, transaction("committed", ""));
  const Said said = say({"tx", "watch", xid});
  EXPECT_EQ(said.exit, Exit::ok);
  EXPECT_EQ(said.out, "committed\n");
}

TEST_F(Verbs, WatchTimeoutReportsWhetherDecided) {
  node_.answer("GET", path, transaction("open", "its initiator"));
  const Said open = say({"tx", "watch", xid, "--timeout", "3s", "--interval", "50ms"});
  EXPECT_EQ(open.exit, Exit::unknown);
  EXPECT_EQ(open.out, "open: waiting for its initiator\n") << "printed only on change";
  EXPECT_THAT(node_.asked().size(), ::testing::Gt(1u));

  node_.answer("GET", path, transaction("committing", "branch 1"));
  EXPECT_EQ(say({"tx", "watch", xid, "--timeout", "5ms", "--interval", "5ms"}).exit, Exit::degraded);
}

// Returns the exit status of `watch` if the state never changes. A missing state is a compile error.
Exit watched_as(txn::State state) {
  switch (state) {
    case txn::State::open:
    case txn::State::preparing:
    case txn::State::deciding:
      return Exit::unknown;
    case txn::State::committing:
    case txn::State::rolling_back:
      return Exit::degraded;
    case txn::State::rolled_back:
      return Exit::ok;
  }
  return Exit::error;
}

TEST_F(Verbs, WatchHandlesEveryState) {
  const auto expect_exit = [&](std::string_view state, Exit exit) {
    node_.answer("GET", path, transaction(std::string(state), ""));
    EXPECT_EQ(say({"tx", "watch", xid, "--timeout", "1ms", "--interval", "1ms"}).exit, exit) << state;
  };
  for (int number = 0; name(static_cast<txn::State>(number)) != "?"; ++number) {
    const auto state = static_cast<txn::State>(number);
    expect_exit(name(state), watched_as(state));
  }
  for (const auto final : {txn::Verdict::committed, txn::Verdict::rolled_back,
                           txn::Verdict::nothing_to_commit, txn::Verdict::forgotten})
    expect_exit(name(final), Exit::ok);
  expect_exit(name(txn::Verdict::unknown), Exit::unknown);
}

TEST_F(Verbs, AdminActionsRequireReason) {
  const std::vector<std::vector<std::string>> changes{
      {"tx", "retry", xid},
      {"tx", "rollback", xid},
      {"saga", "abort", xid},
      {"lock", "revoke", "a"},
      {"tx", "resolve", xid, "b", "--committed"},
      {"cluster", "remove", "7"},
      {"cluster", "promote", "7"},
      {"cluster", "transfer-leadership", "7"},
      {"cluster", "add", "7", "--peer", "a:1", "--client", "a:2", "--http", "a:3"},
      {"tx", "retry", xid, "--reason", "  "}};
  for (const auto& change : changes) {
    const Said said = say(change);
    EXPECT_EQ(said.exit, Exit::error) << change[1];
    EXPECT_THAT(said.err, AllOf(HasSubstr("without a reason"), HasSubstr("VOW-4002"))) << change[1];
  }
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Verbs, RetrySendsOperatorAndReason) {
  node_.answer("POST", path + "/retry", "{}");
  EXPECT_EQ(say({"tx", "retry", xid, "--reason", "disk replaced"}).exit, Exit::ok);
  ASSERT_THAT(node_.changes(), SizeIs(1));
  const Json body = Json::parse(node_.changes()[0].body);
  EXPECT_EQ(body.text("reason"), "disk replaced");
  EXPECT_EQ(body.text("operator_name"), who_am_i());
  EXPECT_THAT(who_am_i(), ::testing::MatchesRegex("[^@]+@[^@]+"));
}

TEST_F(Verbs, ResolveSendsBranchOutcome) {
  node_.answer("POST", path + "/branches/b-1/force", "{}");
  EXPECT_EQ(say({"tx", "resolve", xid, "b-1", "--rolled-back", "--reason", "lost"}).exit, Exit::ok);
  EXPECT_FALSE(Json::parse(node_.changes().at(0).body).truth("committed"));
  EXPECT_EQ(say({"tx", "resolve", xid, "b-1", "--committed", "--reason", "booked"}).exit, Exit::ok);
  EXPECT_TRUE(Json::parse(node_.changes().at(1).body).truth("committed"));
}

TEST_F(Verbs, ResolveRequiresExactlyOneOutcome) {
  for (const std::vector<std::string>& outcome :
       {std::vector<std::string>{}, {"--committed", "--rolled-back"}}) {
    std::vector<std::string> arguments{"tx", "resolve", xid, "b-1", "--reason", "x"};
    arguments.insert(arguments.end(), outcome.begin(), outcome.end());
    EXPECT_THAT(say(arguments).err, HasSubstr("exactly one of --committed and --rolled-back"));
  }
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Verbs, UnknownResponseFieldsAreSkippedAndKeptInJson) {
  node_.answer("GET", path, R"({"priority":{"level":7},)" + transaction("open", "").substr(1));
  EXPECT_THAT(say({"tx", "show", xid}).out, HasSubstr("State: open"));
  EXPECT_THAT(say({"tx", "show", xid, "-o", "json"}).out, HasSubstr("\"level\": 7"));
}

TEST_F(Verbs, RollbackOfADecidedTransactionSendsNoChange) {
  const std::tuple<std::string, Exit, std::string> cases[] = {
      {"committed", Exit::error, "already committed"}, {"rolled_back", Exit::ok, "was already rolled back"},
      {"nothing_to_commit", Exit::error, "read-only"}, {"forgotten", Exit::error, "forgotten"},
      {"pending", Exit::unknown, "may still commit"},  {"of_a_newer_server", Exit::unknown, "not known"}};
  for (const auto& [verdict, exit, message] : cases) {
    node_.answer("GET", path + "/outcome", R"({"verdict":")" + verdict + R"("})");
    const Said said = say({"tx", "rollback", xid, "--reason", "stuck"});
    EXPECT_EQ(said.exit, exit) << verdict;
    EXPECT_THAT(said.out + said.err, HasSubstr(message));
  }
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Verbs, RollbackReportsACommitThatWinsTheRace) {
  node_.answer("GET", path + "/outcome", R"({"verdict":"open"})");
  node_.answer("POST", path + "/rollback", R"({"verdict":"committed"})");
  const Said said = say({"tx", "rollback", xid, "--reason", "stuck"});
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.err, HasSubstr("already committed"));
  EXPECT_THAT(said.out, IsEmpty());
}

}  // namespace
}  // namespace vow::cli
