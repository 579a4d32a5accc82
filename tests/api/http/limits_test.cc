// Slow, silent, numerous or disconnected clients must not starve other clients.
#include <algorithm>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"
#include "tests/support/eventually.h"
#include "tests/support/fd_exhaustion.h"

namespace vow::http {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

constexpr milliseconds wait_limit{10'000};

Options few_connections() {
  Options options = test_options();
  options.max_connections = 24;
  return options;
}

// Holds polls open without responding.
class HeldPolls {
 public:
  explicit HeldPolls(TestServer& server) : server_(server) {
    server.run_on_loop([this](FakeCoordinator& coordinator) {
      coordinator.on_poll = [this](const auto&, services::PollCallback done) {
        waiting_.push_back(std::move(done));
      };
    });
  }
  ~HeldPolls() {
    server_.run_on_loop([this](FakeCoordinator& coordinator) {
      coordinator.on_poll = [](const auto&, const auto& done) { done(services::PollResponse{}); };
      waiting_.clear();
    });
  }
  void await(std::size_t count) {
    for (std::size_t now = 0; now < count;) {
      server_.run_on_loop([&](FakeCoordinator&) { now = waiting_.size(); });
      std::this_thread::yield();
    }
  }
  [[nodiscard]] std::size_t cancelled() {
    std::size_t count = 0;
    server_.run_on_loop([&](FakeCoordinator&) {
      for (const services::PollCallback& done : waiting_) count += done.is_cancelled() ? 1 : 0;
    });
    return count;
  }

 private:
  TestServer& server_;
  std::vector<services::PollCallback> waiting_;  // loop only
};

std::string poll_request() { return request_text("POST", "/v1/sessions/1/poll", R"({"wait_ms":60000})"); }

TEST(Limits, LongPollsAndSlowClientsDoNotDelayOthers) {
  constexpr std::size_t polls_open = 5'000;
  constexpr std::size_t half_open = 1'000;
  vow::testing::require_open_files(2 * (polls_open + half_open) + 1'000);
  Options options = test_options();
  options.read_timeout_ms = 120'000;
  TestServer server(options);
  HeldPolls polls(server);
  std::deque<RawClient> wires;
  for (std::size_t i = 0; i < polls_open; ++i) wires.emplace_back(server.port()).send(poll_request());
  for (std::size_t i = 0; i < half_open; ++i)
    wires.emplace_back(server.port()).send("GET /livez HTTP/1.1\r\n");
  polls.await(polls_open);
  EXPECT_THAT(server.get("/metrics").body, HasSubstr("vow_http_requests_in_progress 5001\n"));
  std::vector<double> ms;
  for (int i = 0; i < 200; ++i) {
    const auto start = std::chrono::steady_clock::now();
    EXPECT_EQ(server.get("/livez").status, 200);
    ms.push_back(std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count());
  }
  std::sort(ms.begin(), ms.end());
  RecordProperty("p50_ms", std::to_string(ms[100]));
  RecordProperty("p99_ms", std::to_string(ms[198]));
  EXPECT_LT(ms[100], 50) << "median health check latency";
}

TEST(Limits, ServesPipelinedRequests) {
  constexpr int pipelined = 100;
  TestServer server;
  std::string many;
  for (int i = 0; i < pipelined; ++i) many += request_text("GET", "/nowhere");
  for (int round = 0; round < 100; ++round) {
    RawClient wire(server.port());
    wire.send(many);
    wire.send(request_text("GET", "/livez"));  // requires the loop
    for (int i = 0; i < pipelined; ++i) ASSERT_EQ(wire.read().status, 404) << i;
    ASSERT_EQ(wire.read().status, 200) << "round " << round;
  }
}

TEST(Limits, ServesMetricsWhileLoopIsBlocked) {
  TestServer server(few_connections());
  const FakeLoop::Pause pause(server.loop);
  EXPECT_THAT(server.get("/metrics").body, HasSubstr("vow_loop_responsive 0\n"));
}

TEST(Limits, LongPollEndsOnDisconnect) {
  TestServer server(few_connections());
  HeldPolls polls(server);
  const auto in_progress = [&](std::string_view count) {
    return server.get("/metrics").body.find(fmt::format("vow_http_requests_in_progress {}\n", count)) !=
           std::string::npos;
  };
  {
    RawClient first(server.port());
    RawClient second(server.port());
    first.send(poll_request());
    second.send(poll_request());
    polls.await(2);
    EXPECT_TRUE(in_progress("3"));
    EXPECT_EQ(polls.cancelled(), 0u);
  }
  EXPECT_TRUE(eventually([&] { return in_progress("1"); })) << "only the /metrics request should remain";
  EXPECT_EQ(polls.cancelled(), 2u);
}

TEST(Limits, DeadlineCancelsCall) {
  Options options = few_connections();
  options.response_timeout_ms = 100;
  TestServer server(options);
  HeldPolls polls(server);
  EXPECT_EQ(server.post("/v1/sessions/1/poll", R"({"wait_ms":0})").status, 503);
  EXPECT_EQ(polls.cancelled(), 1u);
}

TEST(Limits, LongPollsLeaveConnectionsForOtherCalls) {
  const Options options = few_connections();
  TestServer server(options);
  HeldPolls polls(server);
  std::deque<RawClient> wires;
  for (int i = 0; i < 18; ++i) wires.emplace_back(server.port()).send(poll_request());
  polls.await(18);
  for (int i = 0; i < 12; ++i) {
    wires.emplace_back(server.port()).send(poll_request());
    ASSERT_EQ(wires.back().read().status, 503);
  }
  EXPECT_EQ(server.get("/livez").status, 200);
  EXPECT_EQ(server.get("/v1/cluster").status, 200);
  EXPECT_EQ(server.post(transaction("/rollback"), R"({"wait_finished_ms":60000})").status, 200);
  EXPECT_EQ(options.budget->overloads().last_cause, "18 HTTP calls are waiting (http.max_connections)");
}

TEST(Limits, ExpensiveCallsDoNotDelayLaterCalls) {
  TestServer server;
  std::string order;  // loop only
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_list = [&](const auto&) {
      order += 'l';
      return std::vector<services::TransactionInfo>();
    };
    coordinator.on_close_session = [&](auto) { order += 'c'; };
  });
  std::deque<RawClient> wires;
  {
    const FakeLoop::Pause pause(server.loop);
    for (int i = 0; i < 4; ++i)
      wires.emplace_back(server.port()).send(request_text("GET", "/v1/transactions"));
    ASSERT_TRUE(server.await_queued(4));
    wires.emplace_back(server.port()).send(request_text("DELETE", "/v1/sessions/1"));
    ASSERT_TRUE(server.await_queued(5));
  }
  for (RawClient& wire : wires) EXPECT_EQ(wire.read().status, 200);
  EXPECT_EQ(order, "lclll");
}

TEST(Limits, IncompleteRequestTimesOut) {
  Options options = few_connections();
  options.read_timeout_ms = 200;
  TestServer server(options);
  for (const std::string_view start : {"", "GET /livez HT", "GET /livez HTTP/1.1\r\nHost: x\r\nX-Slow: y",
                                       "POST /v1/sessions HTTP/1.1\r\nContent-Length: 9\r\n\r\n{\"pro"}) {
    RawClient wire(server.port());
    wire.send(start);
    const Reply reply = wire.read();
    EXPECT_EQ(reply.status, 408) << start;
    EXPECT_EQ(reply.error(), "invalid: timed out after 200 ms while reading the request");
    EXPECT_TRUE(wire.is_closed(wait_limit));
  }
}

TEST(Limits, TrickledBytesDoNotExtendDeadline) {
  Options options = few_connections();
  options.read_timeout_ms = 200;
  TestServer server(options);
  RawClient wire(server.port());
  wire.send("GET /livez HTTP/1.1\r\n");
  const auto start = std::chrono::steady_clock::now();
  while (!wire.is_closed(milliseconds(20)) && wire.send("X-Drip: 1\r\n")) {
    if (wire.has_data()) break;
  }
  EXPECT_EQ(wire.read().status, 408);
  EXPECT_LT(std::chrono::steady_clock::now() - start, wait_limit);
}

TEST(Limits, ClosesIdleConnections) {
  Options options = few_connections();
  options.idle_timeout_ms = 100;
  TestServer server(options);
  RawClient wire(server.port());
  wire.send(request_text("GET", "/livez"));
  EXPECT_EQ(wire.read().status, 200);
  EXPECT_TRUE(wire.is_closed(wait_limit));
}

TEST(Limits, ClosesClientsThatDoNotRead) {
  Options options = few_connections();
  options.write_timeout_ms = 200;
  TestServer server(options);
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.on_list = [](const auto&) {
      std::vector<services::TransactionInfo> many(1'000);
      for (auto& item : many) item.blocked_on = std::string(1'000, 'x');
      return many;
    };
  });
  RawClient wire(server.port(), 4096);
  wire.send(request_text("GET", "/v1/transactions?limit=1000"));
  const std::string cut_off = "vow_http_connections_dropped_total{reason=\"slow\"} 1\n";
  EXPECT_TRUE(eventually([&] { return server.get("/metrics").body.find(cut_off) != std::string::npos; }));
}

TEST(Limits, EvictsSlowClients) {
  TestServer server(few_connections());
  std::deque<RawClient> slow;
  for (int i = 0; i < 40; ++i) {
    slow.emplace_back(server.port()).send("GET /livez HTTP/1.1\r\n");
    EXPECT_EQ(server.get("/livez").status, 200) << i;
  }
  const Reply first = slow.front().read();
  EXPECT_EQ(first.status, 503);
  EXPECT_EQ(first.error(), "overloaded: too many connections; retry later");
  EXPECT_FALSE(slow.back().is_closed(milliseconds(0)));
}

TEST(Limits, EvictsConnectionsThatStayOpenAfterTheirLastResponse) {
  TestServer server(few_connections());
  std::deque<RawClient> lingering;
  for (int i = 0; i < 40; ++i) {
    lingering.emplace_back(server.port()).send(request_text("GET", "/livez", "", "Connection: close\r\n"));
    ASSERT_EQ(lingering.back().read().status, 200) << i;
  }
}

TEST(Limits, EvictsIdleConnectionsFirst) {
  TestServer server(few_connections());
  HeldPolls polls(server);
  RawClient busy(server.port());
  busy.send(poll_request());
  RawClient reading(server.port());
  reading.send("GET /livez HTTP/1.1\r\n");
  std::deque<RawClient> idle;
  for (int i = 0; i < 22; ++i) {
    idle.emplace_back(server.port()).send(request_text("GET", "/livez"));
    EXPECT_EQ(idle.back().read().status, 200);
  }
  for (int i = 0; i < 5; ++i) EXPECT_EQ(server.get("/livez").status, 200);
  EXPECT_TRUE(idle.front().is_closed(wait_limit)) << "the oldest idle connection";
  EXPECT_FALSE(busy.is_closed(milliseconds(0)));
  reading.send("\r\n");
  EXPECT_EQ(reading.read().status, 200);
}

TEST(Limits, RejectsConnectionsWhenNoneIsEvictable) {
  Options options = few_connections();
  options.max_connections = 12;
  TestServer server(options);
  const FakeLoop::Pause pause(server.loop);
  std::deque<RawClient> wires;
  for (int i = 0; i < 12; ++i)
    wires.emplace_back(server.port()).send(request_text("GET", transaction("/outcome")));
  ASSERT_TRUE(server.await_queued(12));
  RawClient one_more(server.port());
  EXPECT_TRUE(one_more.is_closed(wait_limit));
  for (RawClient& wire : wires) EXPECT_FALSE(wire.is_closed(milliseconds(0)));
}

TEST(Limits, RejectsConnectionsAtDescriptorLimit) {
  Options options = few_connections();
  options.max_descriptors = 0;
  std::vector<std::string> lines;  // written by the server thread, read after it stops
  options.log = [&](const std::string& line) { lines.push_back(line); };
  TestServer server(options);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(RawClient(server.port()).is_closed(wait_limit));
  server.stop();
  EXPECT_THAT(lines, ::testing::ElementsAre(HasSubstr("too many open files")));
}

TEST(Limits, EvictsIdleConnectionsAtDescriptorLimit) {
  Options options = few_connections();
  options.max_connections = 1'000;
  options.max_descriptors = 100;
  TestServer server(options);
  std::deque<RawClient> idle;
  for (int i = 0; i < 200; ++i) {
    idle.emplace_back(server.port()).send(request_text("GET", "/livez"));
    ASSERT_EQ(idle.back().read().status, 200) << i;
  }
}

TEST(Limits, MetricsIncludeProcessMetrics) {
  Options options = few_connections();
  options.process_metrics = [] { return std::vector<Metric>{{"process_max_fds", "help", {}, {}, 7}}; };
  TestServer server(options);
  EXPECT_THAT(server.get("/metrics").body, HasSubstr("process_max_fds 7\n"));
}

TEST(Limits, RejectsOversizedBodyEarly) {
  Options options = few_connections();
  options.max_body_bytes = 1000;
  TestServer server(options);
  const std::string message = "invalid: the request body exceeds the limit of 1000 bytes";
  const Reply declared = server.post("/v1/transactions", std::string(1001, ' '));
  EXPECT_EQ(declared.status, 413);
  EXPECT_EQ(declared.error(), message);
  EXPECT_EQ(server.post("/v1/transactions", std::string(985, ' ') + R"({"timeout_s":1})").status, 200);

  // A client that sends the whole body before reading also gets the response.
  RawClient busy(server.port());
  EXPECT_TRUE(busy.send(request_text("POST", "/v1/transactions", std::string(4'000'000, ' '))));
  EXPECT_EQ(busy.read().status, 413);

  RawClient waiting(server.port());
  waiting.send("POST /v1/transactions HTTP/1.1\r\nContent-Length: 99999999\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_EQ(waiting.read().status, 413);

  RawClient chunked(server.port());
  chunked.send("POST /v1/transactions HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n400\r\n" +
               std::string(1024, ' ') + "\r\n0\r\n\r\n");
  EXPECT_EQ(chunked.read().status, 413);
}

TEST(Limits, ShutdownRespondsToWaitingClients) {
  TestServer server(few_connections());
  HeldPolls polls(server);
  RawClient polling(server.port());
  polling.send(poll_request());
  polls.await(1);
  RawClient committing(server.port());
  std::promise<void> requested;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_commit = [&](const auto&, const auto&) { requested.set_value(); };
  });
  committing.send(request_text("POST", transaction("/commit"), R"({"preparations":[]})"));
  requested.get_future().wait();
  RawClient idle(server.port());
  const auto start = std::chrono::steady_clock::now();
  server.stop();
  EXPECT_LT(std::chrono::steady_clock::now() - start, milliseconds(4000));
  const Reply poll = polling.read();
  EXPECT_EQ(poll.status, 503);
  EXPECT_THAT(poll.error(), HasSubstr("not_ready: this node is shutting down"));
  const Reply commit = committing.read();
  EXPECT_EQ(commit.status, 500);
  EXPECT_THAT(commit.error(),
              HasSubstr("unknown: this node is shutting down; the request may still take effect"));
}

TEST(Server, ReportsListenFailure) {
  TestServer server;
  FakeLoop loop;
  Options options = test_options();
  options.port = server.port();
  const auto result = Server(options, loop).start();
  ASSERT_FALSE(result.ok());
  EXPECT_THAT(result.error(),
              HasSubstr("cannot listen for HTTP on 127.0.0.1:" + std::to_string(server.port())));
  options.address = "no address";
  EXPECT_FALSE(Server(options, loop).start().ok());
}

}  // namespace
}  // namespace vow::http
