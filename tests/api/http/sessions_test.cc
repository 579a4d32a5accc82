#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

using services::Error;
using ::testing::HasSubstr;

txn::Preparation preparation(std::string_view branch, std::uint64_t nonce) {
  return {*txn::BranchName::parse(branch), txn::Nonce(nonce)};
}

TEST(Sessions, OpenPassesResources) {
  TestServer server;
  std::optional<services::OpenSessionRequest> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_open_session =
        [&, open = coordinator.on_open_session](const services::OpenSessionRequest& request) {
          received = request;
          return open(request);
        };
  });
  const Reply reply = server.post(
      "/v1/sessions", R"({"process":"pay@host","resources":[{"resource":"a","weight":3},{"resource":"b"}]})");
  EXPECT_EQ(
      reply.body,
      R"({"session":"5","cluster_id":7,"incarnation":1,"term":3,"clock_ms":1700000000000,"expires_after_ms":30000,)"
      "\"max_timeout_s\":86400,\"epoch\":1,\"superseded_incarnations\":[],\"home_cluster_id\":0,\"drained\":"
      "false,\"supports_stateless_sharing\":true,\"supports_late_votes\":true}\n");
  ASSERT_TRUE(received);
  EXPECT_EQ(received->process, "pay@host");
  ASSERT_EQ(received->resources.size(), 2u);
  EXPECT_EQ(received->resources[0].weight, 3u);
  EXPECT_EQ(received->resources[1].resource, "b");
  EXPECT_EQ(received->resources[1].weight, 1u);
}

TEST(Sessions, AreClosed) {
  TestServer server;
  txn::SessionNumber closed;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_close_session = [&](txn::SessionNumber session) { closed = session; };
  });
  EXPECT_EQ(server.remove("/v1/sessions/12").body, "{}\n");
  EXPECT_EQ(closed, txn::SessionNumber(12));
}

TEST(Sessions, PollUntilThereIsACommand) {
  TestServer server;
  std::promise<services::PollCallback> requested;
  services::PollRequest received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_poll = [&](const services::PollRequest& poll, services::PollCallback done) {
      received = poll;
      requested.set_value(std::move(done));
    };
  });
  RawClient wire(server.port());
  wire.send(request_text("POST", "/v1/sessions/12/poll", R"({"max_commands":7,"wait_ms":9000})"));
  const services::PollCallback done = requested.get_future().get();
  server.run_on_loop([&](FakeCoordinator&) {
    done(services::PollResponse{.clock_ms = 11,
                                .term = Term(4),
                                .commands = {{.action = txn::Action::rollback,
                                              .xid = FakeCoordinator::some_xid(),
                                              .key = preparation("a", 9),
                                              .resource = "db",
                                              .attempt = 2}}});
  });
  EXPECT_EQ(
      wire.read().body,
      R"({"clock_ms":11,"term":4,"commands":[{"action":"rollback","xid":")" +
          to_string(FakeCoordinator::some_xid()) +
          R"(","preparation":{"branch":"a","nonce":9},"resource":"db","attempt":2}],"epoch":0,"drained":false})"
          "\n");
  EXPECT_EQ(received.session, txn::SessionNumber(12));
  EXPECT_EQ(received.max_commands, 7u);
  EXPECT_EQ(received.wait_ms, 9000u);
}

TEST(Sessions, ReportInBatches) {
  TestServer server;
  std::vector<std::pair<txn::SessionNumber, services::Report>> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_report = [&](txn::SessionNumber session, const services::Report& report) {
      received.emplace_back(session, report);
    };
  });
  const std::string xid = to_string(FakeCoordinator::some_xid());
  const Reply reply = server.post(
      "/v1/sessions/12/reports",
      R"({"reports":[{"xid":")" + xid +
          R"(","preparation":{"branch":"a","nonce":1},"action":"commit","completed":true},)" + R"({"xid":")" +
          xid +
          R"(","preparation":{"branch":"b","nonce":0},"action":"prepare","completed":false,"error":"lost","reassign":true}]})");
  EXPECT_EQ(reply.body, "{}\n");
  ASSERT_EQ(received.size(), 2u);
  EXPECT_EQ(received[0].first, txn::SessionNumber(12));
  EXPECT_EQ(received[0].second.key, preparation("a", 1));
  EXPECT_TRUE(received[0].second.completed);
  EXPECT_EQ(received[1].second.action, txn::Action::prepare);
  EXPECT_EQ(received[1].second.error, "lost");
  EXPECT_TRUE(received[1].second.reassign);
}

TEST(Sessions, AreListed) {
  TestServer server;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    services::SessionInfo& info = coordinator.session_list.emplace_back();
    info.session = 5;
    info.process = "pay@host";
    info.idle_ms = 10;
    info.polling = true;
    wire::ServedResource& served = info.resources.emplace_back();
    served.resource = "db";
    served.weight = 2;
    info.in_flight = 3;
    info.queued = 4;
  });
  EXPECT_EQ(
      server.get("/v1/sessions").body,
      R"({"node":"18000000000000000001","is_leader":true,"sessions":[{"session":"5","process":"pay@host",)"
      R"("idle_ms":10,"polling":true,"resources":[{"resource":"db","weight":2}],"resources_omitted":0,"in_flight":3,"queued":4,)"
      R"("is_agent":false}]})"
      "\n");
}

TEST(Resources, AreListed) {
  TestServer server;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    services::ResourceInfo& info = coordinator.resource_list.emplace_back();
    info.resource = "db";
    info.instances = 1;
    info.backlog = 2;
    info.failing = 3;
    info.oldest_ms = 4;
    info.completed = 5;
  });
  EXPECT_THAT(
      server.get("/v1/resources").body,
      HasSubstr(
          R"("resources":[{"resource":"db","instances":1,"backlog":2,"failing":3,"oldest_ms":4,"completed":5,)"));
}

TEST(HttpErrors, MapToHttpStatuses) {
  const std::vector<std::pair<Error::Code, int>> statuses{
      {Error::Code::not_leader, 421}, {Error::Code::not_ready, 503},  {Error::Code::overloaded, 503},
      {Error::Code::invalid, 400},    {Error::Code::no_session, 410}, {Error::Code::not_found, 404},
      {Error::Code::unknown, 500},
  };
  TestServer server;
  for (const auto& item : statuses) {
    const Error::Code code = item.first;
    const int status = item.second;
    server.run_on_loop([&](FakeCoordinator& coordinator) {
      coordinator.on_poll = [&](const auto&, const services::PollCallback& done) {
        done(Failure{Error{.code = code, .message = "test message", .leader = "a client address"}});
      };
    });
    const Reply reply = server.post("/v1/sessions/1/poll");
    EXPECT_EQ(reply.status, status);
    EXPECT_EQ(reply.error(), to_string(static_cast<wire::ErrorCode::type>(code)) + ": test message");
    EXPECT_EQ(reply.headers.contains("retry-after"), status == 503);
    // Only errors that the leader could avoid include its HTTP address.
    const bool names_leader = code == Error::Code::not_leader || code == Error::Code::not_ready;
    EXPECT_EQ(reply.member("leader_http"), names_leader ? "10.0.0.1:7480" : "(none)");
  }
}

TEST(HttpErrors, FullLoopQueueIsOverloaded) {
  TestServer server;
  server.loop.set_rejecting(true);
  const Reply reply = server.post(transaction("/rollback"));
  EXPECT_EQ(reply.status, 503);
  EXPECT_THAT(reply.error(),
              HasSubstr("overloaded: too many pending requests; this request was not executed"));
}

TEST(HttpErrors, TimeoutIsUnknownForWritesAndNotReadyForReads) {
  Options options = test_options();
  options.response_timeout_ms = 50;
  TestServer server(options);
  const FakeLoop::Pause pause(server.loop);
  const Reply write = server.post(transaction("/rollback"));
  EXPECT_EQ(write.status, 500);
  EXPECT_THAT(write.error(), HasSubstr("unknown: the node timed out; the request may still take effect"));
  const Reply query = server.get(transaction("/outcome"));
  EXPECT_EQ(query.status, 503);
  EXPECT_THAT(query.error(), HasSubstr("not_ready: the node timed out; retry"));
}

}  // namespace
}  // namespace vow::http
