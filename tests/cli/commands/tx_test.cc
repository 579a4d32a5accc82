// vow tx
#include <tuple>

#include "common/types/wire_states.h"
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

const std::string path = "/v1/transactions/" + xid;

std::string transaction(const std::string& state, const std::string& blocked_on,
                        const std::string& branches = "") {
  return R"({"xid":")" + xid + R"(","state":")" + state + R"(","reason":"","blocked_on":")" + blocked_on +
         R"(","start_time_ms":1000,"deadline_ms":61000,"end_time_ms":0,"name":"order","message":"","branches":[)" +
         branches + R"(],"forced":[]})";
}

TEST_F(Subcommands, ListShowsBlockedOn) {
  node_.set_response(
      "GET", "/v1/transactions",
      R"({"node":"1","is_leader":true,"transactions":[)" + transaction("open", "its initiator") + "]}");
  const CliResult result = run_cli({"tx", "list"});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, ContainsRegex(xid + " +order +open +.* ago +0 +its initiator\n"));
}

TEST_F(Subcommands, LockListNamesTheHolderOfRows) {
  node_.set_response(
      "GET", "/v1/locks",
      R"({"node":"1","is_leader":true,"locks":[],"row_locks":[{"resource":"shop","locked_rows":2,
                         "row_summary":"account:1,2","name":"order","state":"open","application":"orders",
                         "start_time_ms":1000,"xid":")" +
          xid + R"("}]})");
  const CliResult result = run_cli({"lock", "list"});
  EXPECT_THAT(result.out, ContainsRegex("\nshop +account:1,2 +2 +" + xid + " +order +orders +open "))
      << result.err;
}

TEST_F(Subcommands, ListSendsFilters) {
  node_.set_response("GET", "/v1/transactions?state=open&resource=a%20b&limit=5",
                     R"({"node":"1","is_leader":true,"transactions":[]})");
  const CliResult result = run_cli({"tx", "list", "--state", "open", "--resource", "a b", "--limit", "5"});
  EXPECT_EQ(result.out, "No transactions found.\n") << result.err;
}

TEST_F(Subcommands, ListFromFollowerIsPartial) {
  node_.set_response("GET", "/v1/transactions", R"({"node":"1","is_leader":false,"transactions":[]})");
  const CliResult result = run_cli({"tx", "list"});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.err, HasSubstr("partial"));
}

TEST_F(Subcommands, JsonOutputMatchesResponse) {
  node_.set_response("GET", path, transaction("open", "its initiator"));
  EXPECT_THAT(run_cli({"tx", "show", xid, "-o", "json"}).out,
              AllOf(HasSubstr("\"state\": \"open\""), HasSubstr("\"start_time_ms\": 1000")));
}

TEST_F(Subcommands, ShowPrintsBlockedOn) {
  node_.set_response("GET", path, transaction("deciding", "a majority of the nodes"));
  const CliResult result = run_cli({"tx", "show", xid});
  EXPECT_EQ(result.exit, Exit::ok);
  EXPECT_THAT(result.out, HasSubstr("Blocked on: a majority of the nodes\n"));
}

TEST_F(Subcommands, UnknownOutcomeHasOwnExitStatus) {
  node_.set_response("GET", path, transaction("unknown", ""));
  EXPECT_EQ(run_cli({"tx", "show", xid}).exit, Exit::unknown);
}

TEST_F(Subcommands, RejectsInvalidXidLocally) {
  const CliResult result = run_cli({"tx", "show", "42"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, HasSubstr("'42' is not a transaction ID"));
  EXPECT_THAT(node_.requests(), IsEmpty());
}

TEST_F(Subcommands, RejectsResponseWithMissingFields) {
  node_.set_response("GET", path, R"({"xid":")" + xid + R"("})");
  EXPECT_THAT(run_cli({"tx", "show", xid}).err, AllOf(HasSubstr("VOW-4004"), HasSubstr("state: expected")));
}

TEST_F(Subcommands, WatchEndsWithTheTransaction) {
  node_.set_response("GET", path, transaction("committed", ""));
  const CliResult result = run_cli({"tx", "watch", xid});
  EXPECT_EQ(result.exit, Exit::ok);
  EXPECT_EQ(result.out, "committed\n");
}

TEST_F(Subcommands, WatchTimeoutReportsWhetherDecided) {
  node_.set_response("GET", path, transaction("open", "its initiator"));
  const CliResult open = run_cli({"tx", "watch", xid, "--timeout", "3s", "--interval", "50ms"});
  EXPECT_EQ(open.exit, Exit::unknown);
  EXPECT_EQ(open.out, "open: waiting for its initiator\n") << "printed only on change";
  EXPECT_THAT(node_.requests().size(), ::testing::Gt(1u));

  node_.set_response("GET", path, transaction("committing", "branch 1"));
  EXPECT_EQ(run_cli({"tx", "watch", xid, "--timeout", "5ms", "--interval", "5ms"}).exit, Exit::degraded);
}

// Returns the exit status of `watch` if the state never changes. A missing state is a compile error.
Exit expected_watch_exit(wire::TransactionState state) {
  switch (state) {
    case wire::TransactionState::open:
    case wire::TransactionState::preparing:
    case wire::TransactionState::deciding:
    case wire::TransactionState::in_doubt:
    case wire::TransactionState::unknown:
      return Exit::unknown;
    case wire::TransactionState::committing:
    case wire::TransactionState::rolling_back:
      return Exit::degraded;
    case wire::TransactionState::committed:
    case wire::TransactionState::rolled_back:
    case wire::TransactionState::nothing_to_commit:
    case wire::TransactionState::forgotten:
      return Exit::ok;
  }
  return Exit::error;
}

TEST_F(Subcommands, WatchHandlesEveryState) {
  const auto expect_exit = [&](std::string_view state, Exit exit) {
    node_.set_response("GET", path, transaction(std::string(state), ""));
    EXPECT_EQ(run_cli({"tx", "watch", xid, "--timeout", "1ms", "--interval", "1ms"}).exit, exit) << state;
  };
  for (const auto state : enum_values<wire::TransactionState>())
    expect_exit(name(state), expected_watch_exit(state));
  expect_exit("of_a_later_version", Exit::unknown);
}

TEST_F(Subcommands, AdminActionsRequireReason) {
  const std::vector<std::vector<std::string>> changes{{"tx", "retry", xid},
                                                      {"tx", "rollback", xid},
                                                      {"saga", "abort", xid},
                                                      {"lock", "revoke", "a"},
                                                      {"tx", "force-branch", xid, "b", "--committed"},
                                                      {"cluster", "transfer-leadership", "7"},
                                                      {"cluster", "add", "7", "--peer", "a:1"},
                                                      {"tx", "retry", xid, "--reason", "  "}};
  for (const auto& change : changes) {
    const CliResult result = run_cli(change);
    EXPECT_EQ(result.exit, Exit::error) << change[1];
    EXPECT_THAT(result.err, AllOf(HasSubstr("without a reason"), HasSubstr("VOW-4005"))) << change[1];
  }
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Subcommands, RetrySendsOperatorAndReason) {
  node_.set_response("POST", path + "/retry", "{}");
  EXPECT_EQ(run_cli({"tx", "retry", xid, "--reason", "disk replaced"}).exit, Exit::ok);
  ASSERT_THAT(node_.changes(), SizeIs(1));
  const Json body = Json::parse(node_.changes()[0].body);
  EXPECT_EQ(body.text("reason"), "disk replaced");
  EXPECT_EQ(body.text("operator_name"), operator_identity());
  EXPECT_THAT(operator_identity(), ::testing::MatchesRegex("[^@]+@[^@]+"));
}

TEST_F(Subcommands, ForceBranchSendsBranchOutcome) {
  node_.set_response("POST", path + "/branches/b-1/force", "{}");
  EXPECT_EQ(run_cli({"tx", "force-branch", xid, "b-1", "--rolled-back", "--reason", "lost"}).exit, Exit::ok);
  EXPECT_FALSE(Json::parse(node_.changes().at(0).body).boolean("committed"));
  EXPECT_EQ(run_cli({"tx", "force-branch", xid, "b-1", "--committed", "--reason", "booked"}).exit, Exit::ok);
  EXPECT_TRUE(Json::parse(node_.changes().at(1).body).boolean("committed"));
}

TEST_F(Subcommands, ForceBranchSaysThatItReleasesNoLock) {
  node_.set_response("POST", path + "/branches/b-1/force", "{}");
  EXPECT_THAT(run_cli({"tx", "force-branch", xid, "b-1", "--committed", "--reason", "booked"}).out,
              HasSubstr("releases no lock"));
}

TEST_F(Subcommands, ForceBranchAcceptsNameThatStartsWithHyphen) {
  node_.set_response("POST", path + "/branches/-b1/force", "{}");
  EXPECT_EQ(run_cli({"tx", "force-branch", "--committed", "--reason", "x", "--", xid, "-b1"}).exit, Exit::ok);
  EXPECT_THAT(node_.changes(), SizeIs(1));
}

TEST_F(Subcommands, ForceBranchRequiresExactlyOneOutcome) {
  for (const std::vector<std::string>& outcome :
       {std::vector<std::string>{}, {"--committed", "--rolled-back"}}) {
    std::vector<std::string> arguments{"tx", "force-branch", xid, "b-1", "--reason", "x"};
    arguments.insert(arguments.end(), outcome.begin(), outcome.end());
    EXPECT_THAT(run_cli(arguments).err, HasSubstr("exactly one of --committed and --rolled-back"));
  }
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Subcommands, UnknownResponseFieldsAreSkippedAndKeptInJson) {
  node_.set_response("GET", path, R"({"priority":{"level":7},)" + transaction("open", "").substr(1));
  EXPECT_THAT(run_cli({"tx", "show", xid}).out, HasSubstr("State: open"));
  EXPECT_THAT(run_cli({"tx", "show", xid, "-o", "json"}).out, HasSubstr("\"level\": 7"));
}

TEST_F(Subcommands, RollbackOfADecidedTransactionSendsNoChange) {
  const std::tuple<std::string, Exit, std::string> cases[] = {
      {"committed", Exit::error, "already committed"}, {"rolled_back", Exit::ok, "was already rolled back"},
      {"nothing_to_commit", Exit::error, "read-only"}, {"forgotten", Exit::error, "forgotten"},
      {"pending", Exit::unknown, "may still commit"},  {"of_a_newer_server", Exit::unknown, "not known"}};
  for (const auto& [verdict, exit, message] : cases) {
    node_.set_response("GET", path + "/outcome", R"({"verdict":")" + verdict + R"("})");
    const CliResult result = run_cli({"tx", "rollback", xid, "--reason", "stuck"});
    EXPECT_EQ(result.exit, exit) << verdict;
    EXPECT_THAT(result.out + result.err, HasSubstr(message));
  }
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Subcommands, RollbackReportsACommitThatWinsTheRace) {
  node_.set_response("GET", path + "/outcome", R"({"verdict":"open"})");
  node_.set_response("POST", path + "/admin-rollback", R"({"verdict":"committed"})");
  const CliResult result = run_cli({"tx", "rollback", xid, "--reason", "stuck"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, HasSubstr("already committed"));
  EXPECT_THAT(result.out, IsEmpty());
}

}  // namespace
}  // namespace vow::cli
