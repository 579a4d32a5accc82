// vow cluster
#include <sstream>

#include "coordinator/service/membership/plan.h"
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

// Returns a leader's view of three voters and a learner. The arguments set whether node 2 and the learner are
// reachable.
std::string cluster_of_three(const std::string& second_is_active,
                             const std::string& learner_is_active = "true") {
  return R"({"node":"1","is_leader":true,"leader":"1","term":4,"commit_index":120,"applied_index":120,"snapshot_index":100,"members":[
    {"node":"1","role":"leader","peer":"a:7401","client":"a:7400","http":"","match_index":120,"active":true},
    {"node":"2","name":"node-b","role":"follower","peer":"b:7401","client":"b:7400","http":"","match_index":90,"active":)" +
         second_is_active + R"(},
    {"node":"3","role":"follower","peer":"c:7401","client":"c:7400","http":"","match_index":120,"active":true},
    {"node":"4","role":"learner","peer":"d:7401","client":"d:7400","http":"","active":)" +
         learner_is_active + "}]}";
}

TEST_F(Subcommands, StatusShowsMembersAndLeader) {
  node_.set_response("GET", "/v1/cluster", cluster_of_three("true"));
  const CliResult result = run_cli({"cluster", "status"});
  EXPECT_EQ(result.exit, Exit::ok);
  EXPECT_THAT(result.out, AllOf(ContainsRegex("2 +node-b +follower +b:7401 +b:7400 +30 +yes\n"),
                                HasSubstr("Leader: 1. Term: 4. Commit index: 120. Snapshot index: 100.\n")));
}

TEST_F(Subcommands, StatusIsDegradedIfVoterIsUnreachable) {
  node_.set_response("GET", "/v1/cluster", cluster_of_three("false"));
  const CliResult result = run_cli({"cluster", "status"});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.out, AllOf(HasSubstr("Member node-b (2) is unreachable from the leader (voter)."),
                                HasSubstr("loses quorum if one more voter fails")));
  EXPECT_EQ(run_cli({"cluster", "status", "-o", "json"}).exit, Exit::degraded);
}

TEST_F(Subcommands, UnreachableLearnerDoesNotAffectQuorum) {
  node_.set_response("GET", "/v1/cluster", cluster_of_three("true", "false"));
  const CliResult result = run_cli({"cluster", "status"});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.out, AllOf(HasSubstr("Member 4 is unreachable from the leader (learner)."),
                                Not(HasSubstr("voter fail"))));
}

TEST_F(Subcommands, StatusIsDegradedWhileAVoterLagsOrHasNotJoined) {
  node_.set_response("GET", "/v1/cluster", R"({"node":"1","is_leader":true,"leader":"1","term":4,
    "commit_index":100091,"applied_index":100091,"snapshot_index":0,
    "declared":{"voters":["a:7401","b:7401","c:7401"],"standbys":[],"pending":[]},"members":[
    {"node":"1","role":"leader","peer":"a:7401","client":"","http":"","match_index":100091,"active":true},
    {"node":"2","role":"follower","peer":"b:7401","client":"","http":"","match_index":90,"active":true}]})");
  const CliResult result = run_cli({"cluster", "status"});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.out, AllOf(HasSubstr("Member 2 is 100001 entries behind."),
                                HasSubstr("Only 2 of 3 declared voters have joined")));
}

TEST_F(Subcommands, StatusIsDegradedWithoutLeader) {
  node_.set_response(
      "GET", "/v1/cluster",
      R"({"node":"1","is_leader":false,"leader":"","term":4,"commit_index":1,"applied_index":1,"snapshot_index":0,"members":[]})");
  const CliResult result = run_cli({"cluster", "status"});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.out, HasSubstr("No leader"));
}

TEST_F(Subcommands, VersionsDescribeTheStateOfAnUpgrade) {
  const auto expect = [&](int cluster, int second_member, Exit exit, const std::string& text) {
    node_.set_response(
        "GET", "/v1/cluster/versions",
        R"({"cluster_version":)" + std::to_string(cluster) +
            R"(,"members":[{"node":"1","supported_version":2},{"node":"2","supported_version":)" +
            std::to_string(second_member) + "}]}");
    const CliResult result = run_cli({"cluster", "versions"});
    EXPECT_EQ(result.exit, exit) << text;
    EXPECT_THAT(result.out, HasSubstr(text));
  };
  expect(1, 1, Exit::degraded, "version 1 is still possible. Upgrade and start all members");
  expect(1, 2, Exit::ok, "version 1 is still possible. Finalization is pending");
  expect(2, 2, Exit::ok, "The cluster version is 2.\nNo finalization is pending");
  expect(2, 0, Exit::degraded, "Some members have not responded");
}

TEST_F(Subcommands, MembersAreChangedByTheirIds) {
  node_.set_response("POST", "/v1/cluster/members", "{}");
  node_.set_response("POST", "/v1/cluster/transfer-leadership", "{}");
  EXPECT_EQ(run_cli({"cluster", "add", "18446744073709551615", "--peer", "d:1", "--reason", "x"}).exit,
            Exit::ok);
  EXPECT_EQ(run_cli({"cluster", "transfer-leadership", "7", "--reason", "x"}).exit, Exit::ok);
  ASSERT_THAT(node_.changes(), SizeIs(2));
  const Json added = Json::parse(node_.changes()[0].body);
  EXPECT_EQ(added.text("node"), "18446744073709551615");
  EXPECT_EQ(added.text("peer"), "d:1");
  EXPECT_EQ(added.text("reason"), "x");
  EXPECT_EQ(Json::parse(node_.changes()[1].body).text("node"), "7");
}

TEST_F(Subcommands, MembersSetWaitsForRemovalsButNotForAdditions) {
  const auto set_and_wait = [this](const std::string& voters) {
    std::string cluster = cluster_of_three("true");
    cluster.insert(
        1, R"("declared":{"voters":[)" + voters + R"(],"standbys":["d:7401"],"pending":["e is missing"]},)");
    node_.set_response("GET", "/v1/cluster", cluster);
    return run_cli(
        {"cluster", "members", "set", "--voters", "a:7401, b:7401", "--standbys", "d:7401", "--wait", "1ms"});
  };
  node_.set_response("POST", "/v1/cluster/declared-members", "{}");
  const CliResult timed_out = set_and_wait(R"("a:7401","b:7401")");
  EXPECT_EQ(timed_out.exit, Exit::error);
  EXPECT_THAT(timed_out.err,
              AllOf(HasSubstr("node 3 at c:7401 has not been removed"), HasSubstr("VOW-1019")));
  EXPECT_THAT(node_.changes()[0].body,
              AllOf(HasSubstr(R"(["a:7401","b:7401"])"), HasSubstr(R"(["d:7401"])")));
  EXPECT_EQ(set_and_wait(R"("a:7401","b:7401","c:7401","e:7401")").exit, Exit::ok);
  EXPECT_THAT(run_cli({"cluster", "members"}).out,
              AllOf(HasSubstr("Declared standbys: d:7401."), HasSubstr("Pending: e is missing.")));
}

// A removed member is still needed for a quorum until its removal is committed.
TEST_F(Subcommands, MembersSetWaitsUntilTheChangeIsCommitted) {
  node_.set_response("POST", "/v1/cluster/declared-members", "{}");
  node_.set_response("GET", "/v1/cluster", R"({"node":"1","is_leader":true,"leader":"1","term":4,
    "commit_index":1,"applied_index":1,"snapshot_index":0,"members":[],
    "declared":{"voters":["a:7401"],"standbys":[],"pending":[],"is_changing":true}})");
  const CliResult result = run_cli({"cluster", "members", "set", "--voters", "a:7401", "--wait", "1ms"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, HasSubstr("a membership change is not committed yet"));
}

// The command that a new node logs must work as printed.
TEST_F(Subcommands, LoggedAddCommandIsValid) {
  node_.set_response("POST", "/v1/cluster/members", "{}");
  const std::string advice =
      services::plan_admission({{.voters = {"d:1"}}}, {}, {NodeId(7), "d:1"}).error().message;
  const std::size_t begin = advice.find("`vow ") + 5;
  std::istringstream words(advice.substr(begin, advice.find('`', begin) - begin));
  std::vector<std::string> arguments;
  for (std::string word; words >> word;) arguments.push_back(word);
  const CliResult result = run_cli(arguments);
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  ASSERT_THAT(node_.changes(), SizeIs(1));
  EXPECT_EQ(Json::parse(node_.changes()[0].body).text("peer"), "d:1");
}

TEST_F(Subcommands, RejectsInvalidNodeIdOrAddress) {
  for (const char* node : {"a", "0", "-1", "18446744073709551616"})
    EXPECT_EQ(run_cli({"cluster", "transfer-leadership", "--reason", "x", "--", node}).exit, Exit::error)
        << node;
  EXPECT_EQ(run_cli({"cluster", "add", "7", "--peer", "d", "--reason", "x"}).exit, Exit::error);
  EXPECT_EQ(run_cli({"cluster", "members", "set", "--voters", "a:1,b"}).exit, Exit::error);
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Subcommands, MembersAreListedRegardlessOfHealth) {
  node_.set_response("GET", "/v1/cluster", cluster_of_three("false"));
  const CliResult result = run_cli({"cluster", "members"});
  EXPECT_EQ(result.exit, Exit::ok);
  EXPECT_THAT(result.out, ContainsRegex("2 +node-b +follower"));
}

TEST_F(Subcommands, MemberIsFoundByName) {
  node_.set_response("GET", "/v1/cluster", cluster_of_three("true"));
  node_.set_response("POST", "/v1/cluster/transfer-leadership", "{}");
  EXPECT_THAT(run_cli({"cluster", "transfer-leadership", "node-b", "--reason", "x"}).out,
              HasSubstr("Node node-b (2) was requested"));
  for (const char* unknown : {"node-", ""})
    EXPECT_THAT(run_cli({"cluster", "transfer-leadership", unknown, "--reason", "x"}).err,
                HasSubstr("no member has"));
  EXPECT_THAT(node_.changes(), SizeIs(1));
}

TEST_F(Subcommands, DuplicateMemberNameIsAmbiguous) {
  std::string cluster = cluster_of_three("true");
  node_.set_response("GET", "/v1/cluster",
                     cluster.insert(cluster.find(R"("node":"3")"), R"("name":"node-b",)"));
  EXPECT_THAT(run_cli({"cluster", "transfer-leadership", "node-b", "--reason", "x"}).err,
              HasSubstr("node-b (2), node-b (3)"));
  EXPECT_THAT(node_.changes(), IsEmpty());
}

}  // namespace
}  // namespace vow::cli
