// Tests of the server's connection handling and limits.
#include "coordinator/common/net/server.h"

#include <atomic>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/common/net/frame_reader.h"
#include "coordinator/common/rpc/channel.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"

namespace vow::rpc {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Checks that a new, well-behaved client is still served.
void expect_honest_clients_served(const Served& served) {
  Reactor reactor;
  Channel channel(reactor, {.port = served.port});
  const auto pong = Client(channel).ping({}, 10s);
  EXPECT_TRUE(pong.ok()) << pong.error().text() << "; server log: "
                         << ::testing::PrintToString(served.lines.all());
}

void expect_closed(Served& served, const std::string& bytes, const std::string& why) {
  RawSocket hostile = RawSocket::connect(served.port);
  hostile.send(bytes);
  EXPECT_TRUE(hostile.is_closed_within(10s)) << why;
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr(why)));
  expect_honest_clients_served(served);
}

TEST(ServerListens, OnIPv4IPv6AndHostNames) {
  for (const std::string address : {"127.0.0.1", "::1", "localhost"}) {
    net::ServerOptions options;
    options.address = address;
    Served served(options);
    served.start();
    Channel channel(served.reactor, {.host = address, .port = served.port});
    EXPECT_TRUE(Client(channel).ping({}, 10s).ok()) << address;
  }
}

TEST(ServerListens, ReportsListenErrors) {
  Served first;
  first.start();
  net::ServerOptions taken;
  taken.port = first.port;
  testing::ThreadLoop loop(first.coordinator);
  const auto service = std::make_shared<Handler>(HandlerOptions{}, loop, 2);
  const auto in_use = net::Server(taken, service).start();
  ASSERT_FALSE(in_use.ok());
  EXPECT_THAT(in_use.error(), HasSubstr("Address already in use"));
  net::ServerOptions elsewhere;
  elsewhere.address = "192.0.2.1";
  EXPECT_THAT(net::Server(elsewhere, service).start().error(), HasSubstr("cannot listen on 192.0.2.1"));
  elsewhere.address = "no-such-host.invalid";
  EXPECT_THAT(net::Server(elsewhere, service).start().error(),
              HasSubstr("cannot listen on no-such-host.invalid"));
}

TEST(Server, ClosesAndLogsOnGarbage) {
  Served served;
  served.start();
  expect_closed(served, framed("garbage, garbage"), "not a Thrift binary protocol message");
  expect_closed(served, declared(0), "empty frame");
  expect_closed(served, "GET / HTTP/1.1\r\n\r\n", "exceeds the limit of 1048576 bytes");
  EXPECT_EQ(served.server->figures().dropped, 3u);
}

TEST(Server, ClosesOnMalformedCall) {
  Served served;
  served.start();
  expect_closed(served, crafted_call("vote", "\x0c"),
                "vote: truncated message");
  expect_closed(served, crafted_call("ping", std::string("\0\0", 2)), "ping: trailing bytes");
  expect_closed(served, crafted_call("votes", list_head(1'000'000'000)), "votes: ");
}

TEST(Server, ClosesOnOversizedInput) {
  net::ServerOptions options;
  options.frame_bytes_max = 10'000;
  HandlerOptions handler;
  handler.limits = {.string_bytes_max = 100, .container_elements_max = 50};
  Served served(options, handler);
  served.start();
  expect_closed(served, declared(10'001), "exceeds the limit of 10000 bytes");
  expect_closed(served, declared(0xffffffff), "exceeds the limit of 10000 bytes");
  expect_closed(served, crafted_call("votes", list_head(100'000'000)), "votes: ");
  expect_closed(served, crafted_call("votes", list_head(51) + std::string(60, '\0')), "votes: ");
  wire::Vote vote = some_vote();
  vote.resource = std::string(101, 'r');
  wire::Coordinator_vote_pargs args;
  args.request = &vote;
  expect_closed(served, std::string(CallFrame::encode("vote", args).bytes()), "vote: ");
  vote.resource = std::string(100, 'r');
  EXPECT_EQ(served.client->vote(vote, 10s)->verdict, wire::Verdict::invalid);
}

TEST(Server, RateLimitsDisconnectLog) {
  Served served;
  served.start();
  for (int i = 0; i < 200; ++i) {
    RawSocket hostile = RawSocket::connect(served.port);
    hostile.send(declared(0));
    ASSERT_TRUE(hostile.is_closed_within(10s));
  }
  EXPECT_EQ(served.server->figures().dropped, 200u);
  EXPECT_LT(served.lines.all().size(), 100u);
  EXPECT_TRUE(eventually([&] {
    RawSocket hostile = RawSocket::connect(served.port);
    hostile.send(declared(0));
    return hostile.is_closed_within(10s) &&
           ::testing::Matches(HasSubstr("more messages suppressed"))(served.lines.all().back());
  }));
}

TEST(Server, EnforcesConnectionLimit) {
  net::ServerOptions options;
  options.connections_max = 3;
  Served served(options);
  served.start();
  std::vector<RawSocket> idle;
  for (int i = 0; i < 3; ++i) idle.push_back(RawSocket::connect(served.port));
  ASSERT_TRUE(eventually([&] { return served.server->figures().connections == 3; }));
  EXPECT_TRUE(RawSocket::connect(served.port).is_closed_within(10s));
  EXPECT_EQ(served.server->figures().refused, 1u);
  EXPECT_EQ(served.server->figures().connections, 3u);
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("connections rejected: 1; the limit of 3 connections")));
  idle.pop_back();
  ASSERT_TRUE(eventually([&] { return served.server->figures().connections == 2; }));
  expect_honest_clients_served(served);
}

TEST(Server, EnforcesDescriptorLimit) {
  net::ServerOptions options;
  options.descriptors_max = 200;
  Served served(options);
  served.start();
  std::vector<RawSocket> idle;
  while (idle.size() < 200) idle.push_back(RawSocket::connect(served.port));
  ASSERT_TRUE(eventually([&] { return served.server->figures().refused > 0; }));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("the remaining descriptors are reserved")));
  idle.clear();
  ASSERT_TRUE(eventually([&] { return served.server->figures().connections == 0; }));
  expect_honest_clients_served(served);
}

TEST(Server, ClosesOnSlowFrame) {
  net::ServerOptions options;
  options.frame_ms_max = 100;
  Served served(options);
  served.start();
  RawSocket loris = RawSocket::connect(served.port);
  loris.send(a_ping());
  ASSERT_TRUE(loris.receive().has_value());
  loris.send(declared(100'000));
  // Sending an occasional byte does not extend the timeout.
  EXPECT_TRUE(eventually([&] { return !loris.send("x") || loris.is_closed_within(5ms); }, 1ms, 10s));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("frame still incomplete after")));
}

TEST(Server, ClosesWithoutFirstCall) {
  net::ServerOptions options;
  options.first_call_ms_max = 1000;
  Served served(options);
  served.start();
  ASSERT_TRUE(served.client->ping({}, 10s).ok());
  EXPECT_TRUE(RawSocket::connect(served.port).is_closed_within(10s));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("no call within")));
  EXPECT_TRUE(served.client->ping({}, 10s).ok());
  EXPECT_EQ(served.channel->figures().connects, 1u);
}

TEST(Server, ClosesIdleConnectionUnlessCallIsPending) {
  net::ServerOptions options;
  options.idle_ms = 500;
  Served served(options);
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never completes
  served.start();
  RawSocket waiting = RawSocket::connect(served.port);
  waiting.send(a_poll());
  RawSocket idle = RawSocket::connect(served.port);
  idle.send(a_ping());
  EXPECT_TRUE(idle.is_closed_within(10s));
  EXPECT_FALSE(waiting.is_closed_within(300ms));
  EXPECT_THAT(served.lines.all(), IsEmpty());
}

TEST(Server, PausesAtCallLimit) {
  net::ServerOptions options;
  options.calls_in_flight_max = 100;
  Served served(options);
  std::vector<services::PollDone> waiting;
  served.coordinator.on_poll = [&](const auto&, services::PollDone done) {
    waiting.push_back(std::move(done));
  };
  served.coordinator.on_close_session = [&](auto) {
    for (const auto& done : std::exchange(waiting, {})) done(services::Polled{});
  };
  served.start();
  // This client occupies the first I/O thread, so `eager` has the second to itself.
  ASSERT_TRUE(served.client->ping({}, 10s).ok());
  RawSocket eager = RawSocket::connect(served.port);
  std::string polls;
  for (int i = 0; i < 1000; ++i) polls += a_poll(i);
  ASSERT_TRUE(eager.send(polls));
  ASSERT_TRUE(eventually([&] { return served.server->figures().pauses == 1; }));
  EXPECT_EQ(served.server->figures().calls_in_flight, 100u);
  EXPECT_EQ(served.server->figures().calls, 101u);
  expect_honest_clients_served(served);

  // Reading resumes as calls complete, and no response is lost.
  std::size_t answers = 0;
  net::FrameCutter cutter(1u << 20);
  EXPECT_TRUE(eventually(
      [&] {
        EXPECT_TRUE(served.client->close_session({}, 10s).ok());
        const auto got = eager.receive(1ms);
        if (!got) return true;
        EXPECT_EQ(cutter.feed({reinterpret_cast<const std::uint8_t*>(got->data()), got->size()},
                              [&](net::Bytes) {
                                ++answers;
                                return true;
                              }),
                  net::FrameCutter::Status::fed);
        return answers == 1000;
      },
      0ms, 4s));
  EXPECT_EQ(answers, 1000u);
}

// A client that keeps sending calls and never reads.
class Deaf {
 public:
  explicit Deaf(std::uint16_t port) : socket_(RawSocket::connect_with_little_room(port)) {
    for (int i = 0; i < 1000; ++i) pings_ += a_ping(i);
  }
  // Sends until the socket would block.
  void push() {
    while (const std::size_t took = socket_.send_some(std::string_view(pings_).substr(at_)))
      at_ = (at_ + took) % pings_.size();
  }

 private:
  RawSocket socket_;
  std::string pings_;
  std::size_t at_ = 0;
};

TEST(Server, PausesThenClosesNonReadingClient) {
  net::ServerOptions options;
  options.unsent_bytes_max = 100'000;
  options.slow_peer_ms = 1000;
  Served served(options);
  served.start();
  Deaf deaf(served.port);
  std::uint64_t unsent = 0;
  EXPECT_TRUE(eventually(
      [&] {
        deaf.push();
        const net::ServerFigures figures = served.server->figures();
        unsent = std::max(unsent, figures.unsent_bytes);
        return figures.dropped == 1;
      },
      1ms, 10s));
  EXPECT_GE(served.server->figures().pauses, 1u);
  EXPECT_GT(unsent, 0u);
  EXPECT_LT(unsent, 4 * options.unsent_bytes_max);
  EXPECT_TRUE(eventually([&] { return served.server->figures().unsent_bytes == 0; }, 1ms, 10s));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("read no responses for")));
  expect_honest_clients_served(served);
}

TEST(Server, SendsSingleResponseOfAnySize) {
  net::ServerOptions options;
  options.unsent_bytes_max = 10'000;
  Served served(options);
  served.coordinator.on_poll = [](const auto&, const services::PollDone& done) {
    const services::Command command{txn::Action::commit, some_xid(3),
                                    txn::Preparation{*txn::BranchName::from("b"), txn::Nonce(5)}, "db", 1};
    done(services::Polled{1, Term(1), std::vector<services::Command>(50'000, command)});
  };
  served.start();
  RawSocket client = RawSocket::connect_with_little_room(served.port);
  client.send(a_poll());
  std::string answer;
  const auto size = [&] {
    return net::frame_header_bytes + net::load_u32(reinterpret_cast<const std::uint8_t*>(answer.data()));
  };
  while (answer.size() < net::frame_header_bytes || answer.size() < size()) {
    const auto more = client.receive();
    ASSERT_TRUE(more) << "closed after " << answer.size() << " bytes";
    ASSERT_FALSE(more->empty()) << "no more after " << answer.size() << " bytes";
    answer += *more;
  }
  EXPECT_GT(answer.size(), 100 * options.unsent_bytes_max);
}

TEST(Server, WriteTimeoutIgnoresUnflushedResponses) {
  net::ServerOptions options;
  options.slow_peer_ms = 0;  // checked every 10 ms, including in the middle of an iteration
  Served served(options);
  served.start();
  std::vector<std::unique_ptr<Channel>> channels;
  for (int i = 0; i < 64; ++i)
    channels.push_back(std::make_unique<Channel>(served.reactor, ChannelOptions{.port = served.port}));
  for (int round = 0; round < 150; ++round)
    for (const auto& channel : channels) ASSERT_TRUE(Client(*channel).ping({}, 10s).ok());
  EXPECT_EQ(served.server->figures().dropped, 0u);
}

TEST(Server, LimitsTotalPartialFrameBytes) {
  net::ServerOptions options;
  options.partial_bytes_max_total = 1u << 20;
  Served served(options);
  served.start();
  std::vector<RawSocket> hogs;
  const std::string half = declared(1u << 20) + std::string(200'000, 'x');
  for (int i = 0; i < 20; ++i) {
    hogs.push_back(RawSocket::connect(served.port));
    hogs.back().send(half);
  }
  ASSERT_TRUE(eventually([&] { return served.server->figures().dropped >= 15; }));
  // The total exceeds the limit only until the offending connection is closed.
  EXPECT_TRUE(
      eventually([&] { return served.server->figures().partial_bytes <= options.partial_bytes_max_total; }));
  EXPECT_GT(served.server->figures().partial_bytes, 0u);
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("memory limit for partial frames")));
  // Small frames still succeed, even when fragmented.
  RawSocket honest = RawSocket::connect(served.port);
  const std::string ping = a_ping();
  honest.send(ping.substr(0, 9));
  EXPECT_EQ(honest.receive(20ms), "");
  honest.send(ping.substr(9));
  EXPECT_THAT(honest.receive(), ::testing::Optional(::testing::Not(IsEmpty())));
  hogs.clear();
  EXPECT_TRUE(eventually([&] { return served.server->figures().partial_bytes == 0; }));
}

TEST(Server, LimitsTotalUnsentBytes) {
  net::ServerOptions options;
  options.unsent_bytes_max_total = 300'000;
  options.unsent_bytes_max = 100'000;
  Served served(options);
  served.start();
  std::vector<Deaf> deaf;
  for (int i = 0; i < 10; ++i) deaf.emplace_back(served.port);
  std::uint64_t unsent = 0;
  EXPECT_TRUE(eventually([&] {
    for (Deaf& each : deaf) each.push();
    unsent = std::max(unsent, served.server->figures().unsent_bytes);
    return served.server->figures().dropped >= 3;
  }));
  EXPECT_LT(unsent, options.unsent_bytes_max_total + 4 * options.unsent_bytes_max);
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("memory limit for unsent responses")));
  expect_honest_clients_served(served);
}

TEST(Server, ReportsStats) {
  Served served;
  served.start();
  RawSocket client = RawSocket::connect(served.port);
  const std::string ping = a_ping();
  client.send(ping + ping);
  std::size_t got = 0;
  while (served.server->figures().bytes_out == 0 || got < served.server->figures().bytes_out)
    got += client.receive(std::chrono::milliseconds(1))->size();
  const net::ServerFigures figures = served.server->figures();
  EXPECT_EQ(figures.calls, 2u);
  EXPECT_EQ(figures.calls_in_flight, 0u);
  EXPECT_EQ(figures.bytes_in, 2 * ping.size());
  EXPECT_EQ(figures.bytes_out, got);
  EXPECT_EQ(figures.connections, 1u);
  EXPECT_EQ(figures.accepted, 1u);
}

TEST(Server, StopsWithCallsInFlight) {
  Served served;
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never completes
  served.start();
  RawSocket waiting = RawSocket::connect(served.port);
  waiting.send(a_poll());
  ASSERT_TRUE(eventually([&] { return served.server->figures().calls_in_flight == 1; }));
  served.server->stop();
  EXPECT_TRUE(waiting.is_closed_within(10s));
}

}  // namespace
}  // namespace vow::rpc
