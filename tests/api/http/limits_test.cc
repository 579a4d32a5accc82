// Slow, silent, numerous or disconnected clients must not starve other clients.
#include <algorithm>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/front.h"

namespace vow::http {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

constexpr milliseconds soon{10'000};

Options few_connections() {
  Options options = test_options();
  options.connections_max = 24;
  return options;
}

// Holds polls open without responding.
class SilentPolls {
 public:
  explicit SilentPolls(Front& front) : front_(front) {
    front.with([this](FakeCoordinator& coordinator) {
      coordinator.on_poll = [this](const auto&, services::PollDone done) {
        waiting_.push_back(std::move(done));
      };
    });
  }
  ~SilentPolls() {
    front_.with([this](FakeCoordinator& coordinator) {
      coordinator.on_poll = [](const auto&, const auto& done) { done(services::Polled{}); };
      waiting_.clear();
    });
  }
  void await(std::size_t count) {
    for (std::size_t now = 0; now < count;) {
      front_.with([&](FakeCoordinator&) { now = waiting_.size(); });
      std::this_thread::yield();
    }
  }

 private:
  Front& front_;
  std::vector<services::PollDone> waiting_;  // loop only
};

std::string a_poll() { return request_text("POST", "/v1/sessions/1/poll", R"({"wait_ms":60000})"); }

TEST(Limits, LongPollsAndSlowClientsDoNotDelayOthers) {
  constexpr std::size_t polls_open = 5'000;
  constexpr std::size_t half_open = 1'000;
  Options options = test_options();
  options.read_ms_max = 120'000;
  Front front(options);
  SilentPolls polls(front);
  std::deque<Wire> wires;
  for (std::size_t i = 0; i < polls_open; ++i) wires.emplace_back(front.port()).send(a_poll());
  for (std::size_t i = 0; i < half_open; ++i)
    wires.emplace_back(front.port()).send("GET /livez HTTP/1.1\r\n");
  polls.await(polls_open);
  EXPECT_THAT(front.get("/metrics").body, HasSubstr("vow_http_requests_in_progress 5001\n"));
  std::vector<double> ms;
  for (int i = 0; i < 200; ++i) {
    const auto begun = std::chrono::steady_clock::now();
    EXPECT_EQ(front.get("/livez").status, 200);
    ms.push_back(std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - begun).count());
  }
  std::sort(ms.begin(), ms.end());
  RecordProperty("p50_ms", std::to_string(ms[100]));
  RecordProperty("p99_ms", std::to_string(ms[198]));
  EXPECT_LT(ms[100], 50) << "median health check latency";
}

TEST(Limits, ServesPipelinedRequests) {
  constexpr int at_once = 100;
  Front front;
  std::string many;
  for (int i = 0; i < at_once; ++i) many += request_text("GET", "/nowhere");
  for (int round = 0; round < 100; ++round) {
    Wire wire(front.port());
    wire.send(many);
    wire.send(request_text("GET", "/livez"));  // requires the loop
    for (int i = 0; i < at_once; ++i) ASSERT_EQ(wire.read().status, 404) << i;
    ASSERT_EQ(wire.read().status, 200) << "round " << round;
  }
}

TEST(Limits, ServesMetricsWhileLoopIsBlocked) {
  Front front(few_connections());
  const FakeLoop::Pause pause(front.loop);
  EXPECT_THAT(front.get("/metrics").body, HasSubstr("vow_loop_answers 0\n"));
}

TEST(Limits, LongPollEndsOnDisconnect) {
  Front front(few_connections());
  SilentPolls polls(front);
  const auto in_progress = [&](std::string_view count) {
    return front.get("/metrics").body.find(fmt::format("vow_http_requests_in_progress {}\n", count)) !=
           std::string::npos;
  };
  {
    Wire first(front.port());
    Wire second(front.port());
    first.send(a_poll());
    second.send(a_poll());
    polls.await(2);
    EXPECT_TRUE(in_progress("3"));
  }
  const auto until = std::chrono::steady_clock::now() + soon;
  while (!in_progress("1") && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  EXPECT_TRUE(in_progress("1")) << "only the /metrics request should remain";
}

TEST(Limits, IncompleteRequestTimesOut) {
  Options options = few_connections();
  options.read_ms_max = 200;
  Front front(options);
  for (const std::string_view begun : {"", "GET /livez HT", "GET /livez HTTP/1.1\r\nHost: x\r\nX-Slow: y",
                                       "POST /v1/sessions HTTP/1.1\r\nContent-Length: 9\r\n\r\n{\"pro"}) {
    Wire wire(front.port());
    wire.send(begun);
    const Reply reply = wire.read();
    EXPECT_EQ(reply.status, 408) << begun;
    EXPECT_EQ(reply.problem(), "invalid: timed out after 200 ms while reading the request");
    EXPECT_TRUE(wire.is_closed(soon));
  }
}

TEST(Limits, TrickledBytesDoNotExtendDeadline) {
  Options options = few_connections();
  options.read_ms_max = 200;
  Front front(options);
  Wire wire(front.port());
  wire.send("GET /livez HTTP/1.1\r\n");
  const auto begun = std::chrono::steady_clock::now();
  while (!wire.is_closed(milliseconds(20)) && wire.send("X-Drip: 1\r\n")) {
    if (wire.has_something()) break;
  }
  EXPECT_EQ(wire.read().status, 408);
  EXPECT_LT(std::chrono::steady_clock::now() - begun, soon);
}

TEST(Limits, ClosesIdleConnections) {
  Options options = few_connections();
  options.idle_ms_max = 100;
  Front front(options);
  Wire wire(front.port());
  wire.send(request_text("GET", "/livez"));
  EXPECT_EQ(wire.read().status, 200);
  EXPECT_TRUE(wire.is_closed(soon));
}

TEST(Limits, ClosesClientsThatDoNotRead) {
  Options options = few_connections();
  options.write_ms_max = 200;
  Front front(options);
  front.with([](FakeCoordinator& coordinator) {
    coordinator.on_list = [](const auto&) {
      std::vector<services::TransactionShown> many(1'000);
      for (auto& each : many) each.waiting_for = std::string(1'000, 'x');
      return many;
    };
  });
  Wire wire(front.port(), 4096);
  wire.send(request_text("GET", "/v1/transactions?limit=1000"));
  const std::string cut_off = "vow_http_connections_dropped_total{reason=\"slow\"} 1\n";
  const auto until = std::chrono::steady_clock::now() + soon;
  std::string figures;
  while (figures.find(cut_off) == std::string::npos && std::chrono::steady_clock::now() < until) {
    figures = front.get("/metrics").body;
  }
  EXPECT_THAT(figures, HasSubstr(cut_off));
}

TEST(Limits, EvictsSlowClients) {
  Front front(few_connections());
  std::deque<Wire> slow;
  for (int i = 0; i < 40; ++i) {
    slow.emplace_back(front.port()).send("GET /livez HTTP/1.1\r\n");
    EXPECT_EQ(front.get("/livez").status, 200) << i;
  }
  const Reply first = slow.front().read();
  EXPECT_EQ(first.status, 503);
  EXPECT_EQ(first.problem(), "overloaded: too many connections; retry later");
  EXPECT_FALSE(slow.back().is_closed(milliseconds(0)));
}

TEST(Limits, EvictsIdleConnectionsFirst) {
  Front front(few_connections());
  SilentPolls polls(front);
  Wire busy(front.port());
  busy.send(a_poll());
  Wire reading(front.port());
  reading.send("GET /livez HTTP/1.1\r\n");
  std::deque<Wire> idle;
  for (int i = 0; i < 22; ++i) {
    idle.emplace_back(front.port()).send(request_text("GET", "/livez"));
    EXPECT_EQ(idle.back().read().status, 200);
  }
  for (int i = 0; i < 5; ++i) EXPECT_EQ(front.get("/livez").status, 200);
  EXPECT_TRUE(idle.front().is_closed(soon)) << "the oldest idle connection";
  EXPECT_FALSE(busy.is_closed(milliseconds(0)));
  reading.send("\r\n");
  EXPECT_EQ(reading.read().status, 200);
}

TEST(Limits, RejectsConnectionsWhenNoneIsEvictable) {
  Options options = few_connections();
  options.connections_max = 12;
  Front front(options);
  const FakeLoop::Pause pause(front.loop);
  std::deque<Wire> wires;
  for (int i = 0; i < 12; ++i) wires.emplace_back(front.port()).send(request_text("GET", "/v1/cluster"));
  ASSERT_TRUE(front.await_waiting(12));
  Wire one_more(front.port());
  EXPECT_TRUE(one_more.is_closed(soon));
  for (Wire& wire : wires) EXPECT_FALSE(wire.is_closed(milliseconds(0)));
}

TEST(Limits, RejectsConnectionsAtDescriptorLimit) {
  Options options = few_connections();
  options.descriptors_max = 0;
  std::vector<std::string> lines;  // written by the server thread, read after it stops
  options.log = [&](const std::string& line) { lines.push_back(line); };
  Front front(options);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(Wire(front.port()).is_closed(soon));
  front.stop();
  EXPECT_THAT(lines, ::testing::ElementsAre(HasSubstr("too many open files")));
}

TEST(Limits, EvictsIdleConnectionsAtDescriptorLimit) {
  Options options = few_connections();
  options.connections_max = 1'000;
  options.descriptors_max = 100;
  Front front(options);
  std::deque<Wire> idle;
  for (int i = 0; i < 200; ++i) {
    idle.emplace_back(front.port()).send(request_text("GET", "/livez"));
    ASSERT_EQ(idle.back().read().status, 200) << i;
  }
}

TEST(Limits, MetricsIncludeProcessMetrics) {
  Options options = few_connections();
  options.process_metrics = [] {
    return std::vector<services::Metric>{{"vow_open_files_max", "help", {}, {}, 7}};
  };
  Front front(options);
  EXPECT_THAT(front.get("/metrics").body, HasSubstr("vow_open_files_max 7\n"));
}

TEST(Limits, RejectsOversizedBodyEarly) {
  Options options = few_connections();
  options.body_bytes_max = 1000;
  Front front(options);
  const std::string sentence = "invalid: the request body exceeds the limit of 1000 bytes";
  const Reply declared = front.post("/v1/transactions", std::string(1001, ' '));
  EXPECT_EQ(declared.status, 413);
  EXPECT_EQ(declared.problem(), sentence);
  EXPECT_EQ(front.post("/v1/transactions", std::string(985, ' ') + R"({"timeout_s":1})").status, 200);

  // A client that sends the whole body before reading also gets the response.
  Wire busy(front.port());
  EXPECT_TRUE(busy.send(request_text("POST", "/v1/transactions", std::string(4'000'000, ' '))));
  EXPECT_EQ(busy.read().status, 413);

  Wire waiting(front.port());
  waiting.send("POST /v1/transactions HTTP/1.1\r\nContent-Length: 99999999\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_EQ(waiting.read().status, 413);

  Wire chunked(front.port());
  chunked.send("POST /v1/transactions HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n400\r\n" +
               std::string(1024, ' ') + "\r\n0\r\n\r\n");
  EXPECT_EQ(chunked.read().status, 413);
}

TEST(Limits, ShutdownRespondsToWaitingClients) {
  Front front(few_connections());
  SilentPolls polls(front);
  Wire polling(front.port());
  polling.send(a_poll());
  polls.await(1);
  Wire committing(front.port());
  std::promise<void> asked;
  front.with([&](FakeCoordinator& coordinator) {
    coordinator.on_commit = [&](const auto&, const auto&) { asked.set_value(); };
  });
  committing.send(request_text("POST", transaction("/commit"), R"({"preparations":[]})"));
  asked.get_future().wait();
  Wire idle(front.port());
  const auto begun = std::chrono::steady_clock::now();
  front.stop();
  EXPECT_LT(std::chrono::steady_clock::now() - begun, milliseconds(4000));
  const Reply poll = polling.read();
  EXPECT_EQ(poll.status, 503);
  EXPECT_THAT(poll.problem(), HasSubstr("not_ready: this node is shutting down"));
  const Reply commit = committing.read();
  EXPECT_EQ(commit.status, 500);
  EXPECT_THAT(commit.problem(),
              HasSubstr("unknown: this node is shutting down; the request may still take effect"));
}

TEST(Server, ReportsListenFailure) {
  Front front;
  FakeLoop loop;
  Options options = test_options();
  options.port = front.port();
  const auto taken = Server(options, loop).start();
  ASSERT_FALSE(taken.ok());
  EXPECT_THAT(taken.error(), HasSubstr("cannot listen for HTTP on 127.0.0.1:" + std::to_string(front.port())));
  options.address = "no address";
  EXPECT_FALSE(Server(options, loop).start().ok());
}

}  // namespace
}  // namespace vow::http
