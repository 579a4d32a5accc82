#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct AdminCall {
  std::string method;
  std::string path;
  std::string body;
  std::string expected;
};
const std::vector<AdminCall>& admin_calls() {
  const std::string xid = to_string(FakeCoordinator::some_xid());
  static const std::vector<AdminCall> all{
      {"POST", transaction("/retry"), R"({"operator_name":"ann","reason":"disk lost"})", "retry " + xid},
      {"POST", transaction("/branches/a-1/force"),
       R"({"committed":true,"operator_name":"ann","reason":"disk lost"})",
       "force " + xid + " a-1 committed=true ann: disk lost"},
      {"POST", "/v1/cluster/members",
       R"({"node":"18446744073709551615","peer":"h:1","operator_name":"ann","reason":"disk lost"})",
       "add 18446744073709551615 peer=h:1"},
      {"POST", "/v1/cluster/declared-members",
       R"({"voters":["H:1","[::1]:2"],"standbys":["s:3"],"operator_name":"ann","reason":"disk lost"})",
       "set voters=h:1,[::1]:2 standbys=s:3"},
      {"POST", "/v1/cluster/transfer-leadership",
       R"({"node":"43","operator_name":"ann","reason":"disk lost"})", "transfer 43"},
  };
  return all;
}

TEST(Operators, ActionsAreExecutedAndLogged) {
  for (const AdminCall& action : admin_calls()) {
    Options options = test_options();
    std::vector<std::string> audit_log;
    options.audit = std::make_shared<api::AuditLog>(
        api::AuditLogOptions{.write = [&](const std::string& line) { audit_log.push_back(line); }});
    TestServer server(options);
    const Reply reply = call(server.port(), action.method, action.path, action.body);
    EXPECT_EQ(reply.body, "{}\n") << action.expected;
    server.run_on_loop([&](const FakeCoordinator& coordinator) {
      EXPECT_THAT(coordinator.admin_actions, ElementsAre(action.expected));
    });
    server.stop();
    EXPECT_THAT(audit_log,
                ElementsAre(HasSubstr(R"("operator":"ann","reason":"disk lost","result":"done"})")));
  }
}

TEST(Operators, RequireNameAndReason) {
  TestServer server;
  for (const AdminCall& action : admin_calls()) {
    for (const std::string_view field : {R"("operator_name":"ann")", R"("reason":"disk lost")"}) {
      std::string body = action.body;
      body.replace(body.find(field), field.size(), R"("operator_name":"")");
      const Reply reply = call(server.port(), action.method, action.path, body);
      EXPECT_EQ(reply.status, 400) << action.expected;
      EXPECT_THAT(reply.error(), HasSubstr("invalid: "));
    }
    EXPECT_EQ(call(server.port(), action.method, action.path).status, 400) << action.expected;
  }
  server.run_on_loop(
      [](const FakeCoordinator& coordinator) { EXPECT_THAT(coordinator.admin_actions, ElementsAre()); });
}

TEST(Operators, ReceiveCoordinatorErrors) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.admin_result = Failure{
        services::Error{.code = services::Error::Code::not_found, .message = "no such thing", .leader = {}}};
  });
  for (const AdminCall& action : admin_calls()) {
    const Reply reply = call(server.port(), action.method, action.path, action.body);
    EXPECT_EQ(reply.status, 404);
    EXPECT_EQ(reply.error(), "not_found: no such thing");
  }
}

TEST(Cluster, LeaderViewIncludesProgress) {
  TestServer server;
  EXPECT_EQ(
      server.get("/v1/cluster").body,
      R"({"node":"18000000000000000001","is_leader":true,"leader":"18000000000000000001","term":1,"commit_index":1,)"
      R"("applied_index":1,"snapshot_index":0,"members":[)"
      R"({"node":"43","role":"learner","peer":"10.0.0.2:7401","client":"10.0.0.2:7400",)"
      R"("http":"10.0.0.2:7480","match_index":0,"active":false,"name":""},)"
      R"({"node":"18000000000000000001","role":"leader","peer":"10.0.0.1:7401","client":"10.0.0.1:7400",)"
      R"("http":"10.0.0.1:7480","match_index":1,"active":true,"name":"vow-1"}],"cluster_id":0,)"
      R"("home_cluster_id":0,"drained":false,"consoles":[]})"
      "\n");
}

TEST(Cluster, FollowerViewOmitsProgress) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.leading = false;
    coordinator.single_node.follow(NodeId(44));
  });
  const Reply reply = server.get("/v1/cluster");
  EXPECT_EQ(reply.member("leader"), "44");
  EXPECT_EQ(reply.member("is_leader"), "false");
  EXPECT_THAT(reply.body, HasSubstr(R"("role":"learner","peer":"10.0.0.2:7401","client":"10.0.0.2:7400",)"
                                    R"("http":"10.0.0.2:7480","name":""})"));
  EXPECT_THAT(reply.body, HasSubstr(R"({"node":"18000000000000000001","role":"voter",)"));
}

}  // namespace
}  // namespace vow::http
