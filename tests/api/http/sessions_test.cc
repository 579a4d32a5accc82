#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/front.h"

namespace vow::http {
namespace {

using services::Problem;
using ::testing::HasSubstr;

txn::Preparation preparation(std::string_view branch, std::uint64_t nonce) {
  return {*txn::BranchName::from(branch), txn::Nonce(nonce)};
}

TEST(Sessions, OpenPassesResources) {
  Front front;
  std::optional<services::OpenSession> heard;
  front.with([&](FakeCoordinator& coordinator) {
    coordinator.on_open_session = [&,
                                   open = coordinator.on_open_session](const services::OpenSession& request) {
      heard = request;
      return open(request);
    };
  });
  const Reply reply = front.post(
      "/v1/sessions", R"({"process":"pay@host","resources":[{"resource":"a","weight":3},{"resource":"b"}]})");
  EXPECT_EQ(
      reply.body,
      R"({"session":"5","cluster_id":7,"incarnation":1,"term":3,"clock_ms":1700000000000,"expires_after_ms":30000,)"
      "\"timeout_s_max\":86400}\n");
  ASSERT_TRUE(heard);
  EXPECT_EQ(heard->process, "pay@host");
  ASSERT_EQ(heard->serves.size(), 2u);
  EXPECT_EQ(heard->serves[0].weight, 3u);
  EXPECT_EQ(heard->serves[1].resource, "b");
  EXPECT_EQ(heard->serves[1].weight, 1u);
}

TEST(Sessions, AreClosed) {
  Front front;
  txn::SessionNumber closed;
  front.with([&](FakeCoordinator& coordinator) {
    coordinator.on_close_session = [&](txn::SessionNumber session) { closed = session; };
  });
  EXPECT_EQ(front.remove("/v1/sessions/12").body, "{}\n");
  EXPECT_EQ(closed, txn::SessionNumber(12));
}

TEST(Sessions, PollUntilThereIsACommand) {
  Front front;
  std::promise<services::PollDone> asked;
  services::Poll heard;
  front.with([&](FakeCoordinator& coordinator) {
    coordinator.on_poll = [&](const services::Poll& poll, services::PollDone done) {
      heard = poll;
      asked.set_value(std::move(done));
    };
  });
  Wire wire(front.port());
  wire.send(request_text("POST", "/v1/sessions/12/poll", R"({"commands_max":7,"wait_ms":9000})"));
  const services::PollDone done = asked.get_future().get();
  front.with([&](FakeCoordinator&) {
    done(services::Polled{.clock_ms = 11,
                          .term = Term(4),
                          .commands = {{.action = txn::Action::rollback,
                                        .xid = FakeCoordinator::some_xid(),
                                        .key = preparation("a", 9),
                                        .resource = "db",
                                        .attempt = 2}}});
  });
  EXPECT_EQ(wire.read().body, R"({"clock_ms":11,"term":4,"commands":[{"action":"rollback","xid":")" +
                                  to_string(FakeCoordinator::some_xid()) +
                                  R"(","preparation":{"branch":"a","nonce":9},"resource":"db","attempt":2}]})"
                                  "\n");
  EXPECT_EQ(heard.session, txn::SessionNumber(12));
  EXPECT_EQ(heard.commands_max, 7u);
  EXPECT_EQ(heard.wait_ms, 9000u);
}

TEST(Sessions, ReportInBatches) {
  Front front;
  std::vector<std::pair<txn::SessionNumber, services::Report>> heard;
  front.with([&](FakeCoordinator& coordinator) {
    coordinator.on_report = [&](txn::SessionNumber session, const services::Report& report) {
      heard.emplace_back(session, report);
    };
  });
  const std::string xid = to_string(FakeCoordinator::some_xid());
  const Reply reply = front.post(
      "/v1/sessions/12/reports",
      R"({"reports":[{"xid":")" + xid +
          R"(","preparation":{"branch":"a","nonce":1},"action":"commit","completed":true},)" + R"({"xid":")" +
          xid +
          R"(","preparation":{"branch":"b","nonce":0},"action":"prepare","completed":false,"error":"lost","reassign":true}]})");
  EXPECT_EQ(reply.body, "{}\n");
  ASSERT_EQ(heard.size(), 2u);
  EXPECT_EQ(heard[0].first, txn::SessionNumber(12));
  EXPECT_EQ(heard[0].second.key, preparation("a", 1));
  EXPECT_TRUE(heard[0].second.done);
  EXPECT_EQ(heard[1].second.action, txn::Action::prepare);
  EXPECT_EQ(heard[1].second.error, "lost");
  EXPECT_TRUE(heard[1].second.elsewhere);
}

TEST(Sessions, AreListed) {
  Front front;
  front.with([&](FakeCoordinator& coordinator) {
    services::SessionShown& shown = coordinator.sessions_shown.emplace_back();
    shown.session = 5;
    shown.process = "pay@host";
    shown.silent_ms = 10;
    shown.polling = true;
    wire::Served& serves = shown.serves.emplace_back();
    serves.resource = "db";
    serves.weight = 2;
    shown.in_flight = 3;
    shown.queued = 4;
  });
  EXPECT_EQ(
      front.get("/v1/sessions").body,
      R"({"node":"18000000000000000001","is_leader":true,"sessions":[{"session":"5","process":"pay@host",)"
      R"("idle_ms":10,"polling":true,"resources":[{"resource":"db","weight":2}],"serves_left_out":0,"in_flight":3,"queued":4}]})"
      "\n");
}

TEST(Resources, AreListed) {
  Front front;
  front.with([&](FakeCoordinator& coordinator) {
    services::ResourceShown& shown = coordinator.resources_shown.emplace_back();
    shown.resource = "db";
    shown.instances = 1;
    shown.backlog = 2;
    shown.failing = 3;
    shown.oldest_ms = 4;
    shown.done = 5;
  });
  EXPECT_THAT(
      front.get("/v1/resources").body,
      HasSubstr(
          R"("resources":[{"resource":"db","instances":1,"backlog":2,"failing":3,"oldest_ms":4,"completed":5,)"));
}

TEST(HttpErrors, MapToHttpStatuses) {
  const std::vector<std::pair<Problem::Code, int>> statuses{
      {Problem::Code::ask_leader, 421}, {Problem::Code::not_ready, 503},  {Problem::Code::overloaded, 503},
      {Problem::Code::invalid, 400},    {Problem::Code::no_session, 410}, {Problem::Code::not_found, 404},
      {Problem::Code::unknown, 500},
  };
  Front front;
  for (const auto& each : statuses) {
    const Problem::Code code = each.first;
    const int status = each.second;
    front.with([&](FakeCoordinator& coordinator) {
      coordinator.on_poll = [&](const auto&, const services::PollDone& done) {
        done(Failure{Problem{.code = code, .what = "test message", .leader = "a client address"}});
      };
    });
    const Reply reply = front.post("/v1/sessions/1/poll");
    EXPECT_EQ(reply.status, status);
    EXPECT_EQ(reply.problem(), std::string(name(code)) + ": test message");
    EXPECT_EQ(reply.headers.contains("retry-after"), status == 503);
    // Only errors that the leader could avoid include its HTTP address.
    const bool helps = code == Problem::Code::ask_leader || code == Problem::Code::not_ready;
    EXPECT_EQ(reply.member("leader_http"), helps ? "10.0.0.1:7480" : "(none)");
  }
}

TEST(HttpErrors, FullLoopQueueIsOverloaded) {
  Front front;
  front.loop.refuse_everything(true);
  const Reply reply = front.post(transaction("/rollback"));
  EXPECT_EQ(reply.status, 503);
  EXPECT_THAT(reply.problem(),
              HasSubstr("overloaded: too many pending requests; this request was not executed"));
}

TEST(HttpErrors, TimeoutIsUnknownForWritesAndNotReadyForReads) {
  Options options = test_options();
  options.answer_ms_max = 50;
  Front front(options);
  const FakeLoop::Pause pause(front.loop);
  const Reply write = front.post(transaction("/rollback"));
  EXPECT_EQ(write.status, 500);
  EXPECT_THAT(write.problem(),
              HasSubstr("unknown: the node timed out; the request may still take effect"));
  const Reply question = front.get(transaction("/outcome"));
  EXPECT_EQ(question.status, 503);
  EXPECT_THAT(question.problem(), HasSubstr("not_ready: the node timed out; retry"));
}

}  // namespace
}  // namespace vow::http
