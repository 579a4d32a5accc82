// A follower forwards calls to the leader, and never misreports their outcome.
#include "coordinator/api/http/forwarder.h"

#include <atomic>

#include <Poco/Net/StreamSocket.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"
#include "tests/support/eventually.h"
#include "tests/support/http_service.h"

namespace vow::http {
namespace {

using ::testing::HasSubstr;

// A node with a forwarder. It is a follower of SingleNode::learner.
class ForwarderNode {
 public:
  explicit ForwarderNode(std::chrono::milliseconds hold_time = std::chrono::seconds(60))
      : forwarder_({.client = {.max_connections = 4}, .hold_time = hold_time}, loop_, test_options().budget),
        server_(options(), loop_),
        port(*server_.start()) {
    on_loop([](FakeCoordinator& coordinator) {
      coordinator.leading = false;
      coordinator.single_node.follow(SingleNode::learner);
    });
  }
  ~ForwarderNode() {
    server_.stop();
    loop_.stop();
  }
  void on_loop(const std::function<void(FakeCoordinator&)>& task) { loop_.run_on_loop(task); }
  void set_leader(std::uint16_t leader_port) {
    on_loop([&](FakeCoordinator& coordinator) {
      coordinator.member_addresses[SingleNode::learner].http =
          leader_port == 0 ? "" : fmt::format("127.0.0.1:{}", leader_port);
    });
  }
  bool await_metric(const std::string& sample) const {
    return eventually(
        [&] { return call(port, "GET", "/metrics").body.find(sample + "\n") != std::string::npos; });
  }
  Reply send(std::string_view method, std::string_view target, std::string_view body = "",
             std::string_view headers = "") const {
    RawClient wire(port);
    wire.send(request_text(method, target, body, headers));
    return wire.read();
  }

 private:
  Options options() {
    Options result = test_options();
    result.forwarder = &forwarder_;
    return result;
  }
  FakeLoop loop_;
  Forwarder forwarder_;
  Server server_;

 public:
  const std::uint16_t port;
};

constexpr std::string_view begin_body = R"({"timeout_s":1})";
constexpr std::string_view commit_body = R"({"preparations":[]})";
constexpr std::uint16_t closed_port = 1;

TEST(Forwarder, RoutesByAnnotationAndHeader) {
  TestServer leader;
  ForwarderNode follower;
  follower.set_leader(leader.port());
  EXPECT_EQ(follower.send("POST", "/v1/transactions", begin_body).status, 200);
  EXPECT_EQ(follower.send("GET", "/v1/sessions").member("is_leader"), "true");
  EXPECT_EQ(follower.send("GET", "/v1/sessions", "", "Vow-Member: self\r\n").member("is_leader"), "false");
  EXPECT_EQ(follower.send("GET", "/v1/cluster").member("is_leader"), "false");
  EXPECT_EQ(follower.send("GET", "/v1/cluster", "", "Vow-Member: leader\r\n").member("is_leader"), "true");
  EXPECT_EQ(follower.send("GET", "/v1/cluster", "", "Vow-Member: 43\r\n").member("is_leader"), "true");
  EXPECT_THAT(follower.send("GET", "/v1/cluster", "", "Vow-Member: 7\r\n").error(),
              HasSubstr("no usable HTTP address"));
  EXPECT_EQ(follower.send("GET", "/v1/cluster", "", "Vow-Member: x\r\n").status, 400);
  EXPECT_TRUE(follower.await_metric("vow_http_forwarded_total{result=\"responded\"} 4"));
}

TEST(Forwarder, PassesCallerAndTraceContext) {
  const testing::HttpService leader([](auto& request, auto& response) {
    response.send() << request.get("Vow-Principal", "") << ' '
                    << request.get("Vow-Client-Address", "").substr(0, 10) << ' '
                    << request.get("traceparent", "") << ' ' << request.get("Authorization", "none");
  });
  ForwarderNode follower;
  follower.set_leader(leader.port());
  const std::string trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
  EXPECT_EQ(
      follower.send("GET", "/v1/sessions", "", "traceparent: " + trace + "\r\nAuthorization: x\r\n").body,
      "anonymous 127.0.0.1: " + trace + " none");
}

TEST(Forwarder, ConnectionOfAFollowerSaysNothingAboutItsClient) {
  std::vector<std::uint64_t> disconnected;  // loop only
  TestServer leader;
  leader.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_cut_off = [&](txn::SessionNumber session, std::uint64_t) {
      disconnected.push_back(session.value());
    };
  });

  {
    ForwarderNode follower;
    follower.set_leader(leader.port());
    ASSERT_EQ(follower.send("POST", "/v1/sessions/1/poll").status, 200);
  }

  // The leader sees the end of this connection after that of the follower's.
  ASSERT_EQ(leader.post("/v1/sessions/2/poll").status, 200);
  std::vector<std::uint64_t> seen;
  ASSERT_TRUE(eventually([&] {
    leader.run_on_loop([&](FakeCoordinator&) { seen = disconnected; });
    return !seen.empty();
  }));
  EXPECT_THAT(seen, ::testing::ElementsAre(2u));
}

TEST(Forwarder, ForwardsOnlyOnce) {
  ForwarderNode first(std::chrono::milliseconds(0));
  ForwarderNode second(std::chrono::milliseconds(0));
  first.set_leader(second.port);
  second.set_leader(first.port);
  EXPECT_EQ(first.send("POST", "/v1/transactions", begin_body).status, 421);
  EXPECT_TRUE(second.await_metric("vow_http_forwarded_total{result=\"responded\"} 0"));
}

TEST(Forwarder, HoldsCallUntilLeaderAcceptsIt) {
  TestServer leader;
  TestServer deposed;
  deposed.run_on_loop([](FakeCoordinator& coordinator) { coordinator.leading = false; });
  ForwarderNode follower;
  follower.set_leader(0);
  RawClient wire(follower.port);
  wire.send(request_text("POST", "/v1/transactions", begin_body));
  ASSERT_TRUE(follower.await_metric("vow_http_forwarding{state=\"held\"} 1"));
  follower.set_leader(closed_port);
  ASSERT_TRUE(eventually(
      [&] { return follower.send("GET", "/metrics").body.find("not_sent\"} 0") == std::string::npos; }));
  EXPECT_EQ(follower.send("GET", "/v1/sessions").member("is_leader"), "false") << "a query is not held";
  follower.set_leader(deposed.port());
  ASSERT_TRUE(eventually(
      [&] { return follower.send("GET", "/metrics").body.find("responded\"} 0") == std::string::npos; }));
  follower.set_leader(leader.port());
  ASSERT_TRUE(eventually([&] { return follower.send("GET", "/livez").status == 200 && wire.has_data(); }));
  EXPECT_EQ(wire.read().status, 200);
}

TEST(Forwarder, UnsentCallHasNoEffect) {
  ForwarderNode follower(std::chrono::milliseconds(0));
  follower.set_leader(closed_port);
  EXPECT_EQ(follower.send("POST", "/v1/leases/1/locks/1", R"({"name":"a"})").status, 421);
  EXPECT_EQ(follower.send("POST", transaction("/commit"), commit_body, "Vow-Member: 43\r\n").status, 503);
}

TEST(Forwarder, LostResponseIsUnknownUnlessIdempotent) {
  ForwarderNode follower;
  Poco::Net::ServerSocket leader = testing::loopback_socket();
  follower.set_leader(leader.address().port());
  const auto lose = [&](const std::string& target, std::string_view body) {
    RawClient wire(follower.port);
    wire.send(request_text("POST", target, body));
    char byte = 0;
    leader.acceptConnection().receiveBytes(&byte, 1);
    return wire.read().member("code");
  };
  EXPECT_EQ(lose(transaction("/commit"), commit_body), "unknown");
  EXPECT_EQ(lose("/v1/transactions", begin_body), "not_ready");
  EXPECT_EQ(lose("/v1/sagas", R"({"saga":"trip"})"), "unknown");
  EXPECT_EQ(lose("/v1/signals", R"({"saga_name":"trip","key":"k","signal":"go"})"), "unknown");
}

TEST(Forwarder, DoesNotResendOnAReusedConnection) {
  ForwarderNode follower;
  Poco::Net::ServerSocket leader = testing::loopback_socket();
  follower.set_leader(leader.address().port());
  const std::string start = request_text("POST", "/v1/sagas", R"({"saga":"trip","key":"k"})");
  const auto receive_request = [](Poco::Net::StreamSocket& socket) {
    char byte = 0;
    while (byte != '}') ASSERT_EQ(socket.receiveBytes(&byte, 1), 1);
  };
  RawClient wire(follower.port);
  wire.send(start);
  Poco::Net::StreamSocket reused = leader.acceptConnection();
  receive_request(reused);
  constexpr std::string_view success = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
  reused.sendBytes(success.data(), static_cast<int>(success.size()));
  ASSERT_EQ(wire.read().status, 200);
  wire.send(start);
  receive_request(reused);
  reused.close();
  const Reply lost = wire.read();
  EXPECT_EQ(lost.member("code"), "unknown");
  EXPECT_THAT(lost.body, HasSubstr("closed without a response"));
}

TEST(Forwarder, BoundsLongPollsAndCancelsThemOnDisconnect) {
  std::vector<services::PollCallback> polls;  // on the leader's loop
  TestServer leader;
  leader.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_poll = [&](const auto&, const auto& done) { polls.push_back(done); };
  });
  const auto await_polls = [&](bool is_cancelled) {
    return eventually([&] {
      std::ptrdiff_t count = 0;
      leader.run_on_loop([&](auto&) {
        count = std::ranges::count(polls, is_cancelled, &services::PollCallback::is_cancelled);
      });
      return count == 3;
    });
  };
  ForwarderNode follower;
  follower.set_leader(leader.port());
  {
    std::deque<RawClient> wires;
    for (int i = 0; i < 3; ++i)
      wires.emplace_back(follower.port).send(request_text("POST", "/v1/sessions/1/poll"));
    ASSERT_TRUE(await_polls(false));
    EXPECT_EQ(follower.send("POST", "/v1/sessions/1/poll").member("code"), "overloaded");
    EXPECT_EQ(follower.send("POST", "/v1/transactions", begin_body).status, 200);
  }
  EXPECT_TRUE(await_polls(true));
}

}  // namespace
}  // namespace vow::http
