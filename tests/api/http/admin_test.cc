#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/front.h"

namespace vow::http {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

const std::string signed_by_ann = R"({"operator_name":"ann","reason":"disk lost"})";

struct Act {
  std::string method;
  std::string path;
  std::string body;
  std::string heard;
};
const std::vector<Act>& acts() {
  const std::string xid = to_string(FakeCoordinator::some_xid());
  static const std::vector<Act> all{
      {"POST", transaction("/retry"), R"({"operator_name":"ann","reason":"disk lost"})", "retry " + xid},
      {"POST", transaction("/branches/a-1/force"), R"({"committed":true,"operator_name":"ann","reason":"disk lost"})",
       "force " + xid + " a-1 committed=true ann: disk lost"},
      {"POST", "/v1/cluster/members",
       R"({"node":"18446744073709551615","peer":"h:1","client":"[::1]:2","operator_name":"ann","reason":"disk lost"})",
       "add 18446744073709551615 peer=h:1 client=[::1]:2 http="},
      {"POST", "/v1/cluster/members/43/promote", signed_by_ann, "promote 43"},
      {"DELETE", "/v1/cluster/members/43", signed_by_ann, "remove 43"},
      {"POST", "/v1/cluster/transfer", R"({"node":"43","operator_name":"ann","reason":"disk lost"})", "transfer 43"},
  };
  return all;
}

TEST(Operators, ActionsAreExecutedAndLogged) {
  for (const Act& act : acts()) {
    Options options = test_options();
    std::vector<std::string> reported;
    options.on_operator_act = [&](const std::string& line) { reported.push_back(line); };
    Front front(options);
    const Reply reply = call(front.port(), act.method, act.path, act.body);
    EXPECT_EQ(reply.body, "{}\n") << act.heard;
    front.with(
        [&](const FakeCoordinator& coordinator) { EXPECT_THAT(coordinator.acts, ElementsAre(act.heard)); });
    front.stop();
    EXPECT_THAT(reported, ElementsAre(HasSubstr(" by ann (disk lost): done")));
  }
}

TEST(Operators, RequireNameAndReason) {
  Front front;
  for (const Act& act : acts()) {
    for (const std::string_view without : {R"("operator_name":"ann")", R"("reason":"disk lost")"}) {
      std::string body = act.body;
      body.replace(body.find(without), without.size(), R"("operator_name":"")");
      const Reply reply = call(front.port(), act.method, act.path, body);
      EXPECT_EQ(reply.status, 400) << act.heard;
      EXPECT_THAT(reply.problem(), HasSubstr("invalid: "));
    }
    EXPECT_EQ(call(front.port(), act.method, act.path).status, 400) << act.heard;
  }
  front.with([](const FakeCoordinator& coordinator) { EXPECT_THAT(coordinator.acts, ElementsAre()); });
}

TEST(Operators, ReceiveCoordinatorErrors) {
  Front front;
  front.with([](FakeCoordinator& coordinator) {
    coordinator.act_answer = Failure{
        services::Problem{.code = services::Problem::Code::not_found, .what = "no such thing", .leader = {}}};
  });
  for (const Act& act : acts()) {
    const Reply reply = call(front.port(), act.method, act.path, act.body);
    EXPECT_EQ(reply.status, 404);
    EXPECT_EQ(reply.problem(), "not_found: no such thing");
  }
}

TEST(Cluster, LeaderViewIncludesProgress) {
  Front front;
  EXPECT_EQ(
      front.get("/v1/cluster").body,
      R"({"node":"18000000000000000001","is_leader":true,"leader":"18000000000000000001","term":1,"committed":1,)"
      R"("applied":1,"snapshot":0,"members":[)"
      R"({"node":"43","role":"learner","peer":"10.0.0.2:7401","client":"10.0.0.2:7400",)"
      R"("http":"10.0.0.2:7480","matched":0,"active":false,"name":""},)"
      R"({"node":"18000000000000000001","role":"leader","peer":"10.0.0.1:7401","client":"10.0.0.1:7400",)"
      R"("http":"10.0.0.1:7480","matched":1,"active":true,"name":"vow-1"}]})"
      "\n");
}

TEST(Cluster, FollowerViewOmitsProgress) {
  Front front;
  front.with([](FakeCoordinator& coordinator) {
    coordinator.leading = false;
    coordinator.lone_node.follow(NodeId(44));
  });
  const Reply reply = front.get("/v1/cluster");
  EXPECT_EQ(reply.member("leader"), "44");
  EXPECT_EQ(reply.member("is_leader"), "false");
  EXPECT_THAT(reply.body, HasSubstr(R"("role":"learner","peer":"10.0.0.2:7401","client":"10.0.0.2:7400",)"
                                    R"("http":"10.0.0.2:7480","name":""})"));
  EXPECT_THAT(reply.body, HasSubstr(R"({"node":"18000000000000000001","role":"voter",)"));
}

}  // namespace
}  // namespace vow::http
