// vow participants
#include "coordinator/api/calls/json.h"
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

class Participants : public Subcommands {
 protected:
  void serve(const std::string& instances, const std::string& backlog, const std::string& failing) {
    node_.set_response("GET", "/v1/resources",
                       R"({"node":"1","is_leader":true,"resources":[{"resource":"payments-db","instances":)" +
                           instances + R"(,"backlog":)" + backlog + R"(,"failing":)" + failing +
                           R"(,"oldest_ms":2500,"completed":77}]})");
    node_.set_response(
        "GET", "/v1/sessions",
        R"({"node":"1","is_leader":true,"sessions":[{"session":"5","process":"payments@host","idle_ms":30,
      "polling":true,"resources":[{"resource":"payments-db","weight":1}],"resources_omitted":0,"in_flight":2,"queued":0}]})");
  }
};

TEST_F(Participants, ListsResourcesAndSessions) {
  serve("1", "3", "0");
  const CliResult result = run_cli({"participants"});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, AllOf(ContainsRegex("payments-db +1 +3 +0 +2.5s +77\n"),
                                ContainsRegex("5 +payments@host +payments-db +yes +30ms +2 +0\n")));
}

TEST_F(Participants, ReportsFailingAndUnservedResources) {
  serve("0", "3", "0");
  EXPECT_EQ(run_cli({"participants"}).exit, Exit::degraded);
  EXPECT_THAT(run_cli({"participants"}).out,
              HasSubstr("3 commands are queued for payments-db, but no process serves it."));
  serve("1", "3", "2");
  EXPECT_THAT(run_cli({"participants"}).out, HasSubstr("2 commands for payments-db failed"));
  EXPECT_THAT(run_cli({"participants", "-o", "json"}).out,
              AllOf(HasSubstr("\"resources\""), HasSubstr("\"sessions\"")));
}

TEST_F(Participants, MarksAgents) {
  wire::ListResourcesResponse resources;
  resources.is_leader = true;
  wire::ResourceInfo& resource = resources.resources.emplace_back();
  resource.resource = "payments-db";
  resource.instances = 3;
  resource.agents = 2;
  node_.set_response("GET", "/v1/resources", api::to_json(resources));

  wire::ListSessionsResponse sessions;
  sessions.is_leader = true;
  wire::SessionInfo& session = sessions.sessions.emplace_back();
  session.process = "vow/7@host";
  session.is_agent = true;
  node_.set_response("GET", "/v1/sessions", api::to_json(sessions));

  EXPECT_THAT(run_cli({"participants"}).out,
              AllOf(HasSubstr("3 (2 agents)"), HasSubstr("vow/7@host (agent)")));
}

TEST_F(Participants, StatusNamesTheAgents) {
  wire::Status status;
  status.is_leader = true;
  status.agents = {"vow/7@a", "vow/9@b"};
  node_.set_response("GET", "/v1/status", api::to_json(status));
  EXPECT_THAT(run_cli({"status"}).out, HasSubstr("Agents: vow/7@a, vow/9@b.\n"));
}

TEST_F(Participants, RetiresAResourceOnlyWithAReason) {
  node_.set_response("POST", "/v1/resources/payments-db/retire", "{}");
  EXPECT_EQ(run_cli({"participants", "retire", "payments-db"}).exit, Exit::error);
  EXPECT_THAT(node_.changes(), IsEmpty());

  const CliResult result = run_cli({"participants", "retire", "payments-db", "--reason", "deleted"});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, AllOf(HasSubstr("payments-db is retired"), HasSubstr("keep their locks")));
  EXPECT_EQ(Json::parse(node_.changes().at(0).body).text("reason"), "deleted");
}

TEST_F(Participants, ReportsCommandsThatAnAgentCannotExecute) {
  serve(R"(1,"agents":1,"needs_service":false)", "3", "0");
  EXPECT_EQ(run_cli({"participants"}).exit, Exit::ok);

  serve(R"(1,"agents":1,"needs_service":true)", "3", "0");
  const CliResult result = run_cli({"participants"});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.out, HasSubstr("3 commands are queued for payments-db, but only an agent serves it."));

  serve(R"(2,"agents":1,"needs_service":true)", "3", "0");
  EXPECT_EQ(run_cli({"participants"}).exit, Exit::ok);
}

}  // namespace
}  // namespace vow::cli
