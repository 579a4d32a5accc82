#include <limits>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(Livez, ReportsLoopResponsiveness) {
  TestServer server;
  const Reply alive = server.get("/livez");
  EXPECT_EQ(alive.status, 200);
  EXPECT_EQ(alive.body, "ok\n");
  const FakeLoop::Pause pause(server.loop);
  const Reply silent = server.get("/livez");
  EXPECT_EQ(silent.status, 503);
  EXPECT_EQ(silent.body, "the event loop did not respond within 1000 ms\n");
}

TEST(Readyz, ListsFailingChecks) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.check_list = {{"leader", true, "node 1 is the leader"}, {"disk", true, "ok"}};
  });
  EXPECT_EQ(server.get("/readyz").status, 200);
  EXPECT_EQ(server.get("/readyz").body, "ready\n");
  server.run_on_loop(
      [](FakeCoordinator& coordinator) { coordinator.check_list[1] = {"disk", false, "disk is full"}; });
  const Reply reply = server.get("/readyz");
  EXPECT_EQ(reply.status, 503);
  EXPECT_EQ(reply.headers.at("content-type"), "text/plain; charset=utf-8");
  EXPECT_EQ(reply.body, "[not ok] disk: disk is full\nnot ready\n");
}

TEST(Readyz, ListsAllWhenVerbose) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.check_list = {{"leader", true, "node 1 is the leader"}, {"disk", false, "disk is full"}};
  });
  const std::string all = "[ok] leader: node 1 is the leader\n[not ok] disk: disk is full\nnot ready\n";
  EXPECT_EQ(server.get("/readyz?verbose").body, all);
  EXPECT_EQ(server.get("/readyz?verbose=true").body, all);
  EXPECT_EQ(server.get("/readyz?verbose=false").body, "[not ok] disk: disk is full\nnot ready\n");
}

TEST(Metrics, IncludeCoordinatorMetrics) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.metric_list = {
        {"vow_transactions_open", "Open transactions.", Metric::Kind::gauge, {{"state", "open"}}, 3},
        {"vow_decide_seconds",
         "Decision latency.",
         Metric::Kind::histogram,
         {},
         1.5,
         {{0.001, 4}, {std::numeric_limits<double>::infinity(), 6}}},
        {"vow_transactions_open", "Open transactions.", Metric::Kind::gauge, {{"state", "deciding"}}, 1},
        {"vow_commits_total", "Commits.", Metric::Kind::counter, {}, 17},
    };
  });
  const Reply reply = server.get("/metrics");
  EXPECT_EQ(reply.status, 200);
  EXPECT_EQ(reply.headers.at("content-type"), "text/plain; version=0.0.4; charset=utf-8");
  EXPECT_THAT(reply.body, HasSubstr("# HELP vow_transactions_open Open transactions.\n"
                                    "# TYPE vow_transactions_open gauge\n"
                                    "vow_transactions_open{state=\"open\"} 3\n"
                                    "vow_transactions_open{state=\"deciding\"} 1\n"));
  EXPECT_THAT(reply.body, HasSubstr("# TYPE vow_decide_seconds histogram\n"
                                    "vow_decide_seconds_count 6\n"
                                    "vow_decide_seconds_sum 1.5\n"
                                    "vow_decide_seconds_bucket{le=\"0.001\"} 4\n"
                                    "vow_decide_seconds_bucket{le=\"+Inf\"} 6\n"));
  EXPECT_THAT(reply.body, HasSubstr("# TYPE vow_commits_total counter\nvow_commits_total 17\n"));
  EXPECT_THAT(reply.body, HasSubstr("vow_loop_responsive 1\n"));
}

TEST(Metrics, LabelRequestsByRoute) {
  TestServer server;
  RawClient wire(server.port());
  const auto send = [&](std::string_view method, std::string_view target) {
    wire.send(request_text(method, target));
    return wire.read();
  };
  (void)send("GET", transaction());
  (void)send("GET", "/no/such/path/" + to_string(FakeCoordinator::some_xid()));
  (void)send("BREW", "/livez");
  const Reply reply = send("GET", "/metrics");
  EXPECT_THAT(
      reply.body,
      HasSubstr(R"(vow_http_requests_total{method="GET",route="/v1/transactions/{xid}",status="404"} 1)"));
  EXPECT_THAT(reply.body,
              HasSubstr(R"(vow_http_requests_total{method="other",route="other",status="404"} 1)"));
  EXPECT_THAT(reply.body,
              HasSubstr(R"(vow_http_requests_total{method="other",route="other",status="405"} 1)"));
  EXPECT_THAT(
      reply.body,
      HasSubstr(R"(vow_http_request_duration_seconds_count{method="GET",route="/v1/transactions/{xid}"} 1)"));
  EXPECT_THAT(reply.body, HasSubstr("vow_http_connections 1\n"));
  EXPECT_THAT(reply.body, Not(HasSubstr(to_string(FakeCoordinator::some_xid()))));
}

TEST(Metrics, AreServedWhileLoopIsBlocked) {
  TestServer server;
  (void)server.get("/livez");
  const FakeLoop::Pause pause(server.loop);
  const Reply reply = server.get("/metrics");
  EXPECT_EQ(reply.status, 200);
  EXPECT_THAT(reply.body, HasSubstr("vow_loop_responsive 0\n"));
  EXPECT_THAT(reply.body,
              HasSubstr(R"(vow_http_requests_total{method="GET",route="/livez",status="200"} 1)"));
}

}  // namespace
}  // namespace vow::http
