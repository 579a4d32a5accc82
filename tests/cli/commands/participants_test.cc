// vow participants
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

}  // namespace
}  // namespace vow::cli
