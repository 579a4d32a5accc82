// Tests of the server's connection handling and limits.
#include "common/net/server.h"

#include <atomic>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/net/frame_reader.h"
#include "common/rpc/channel.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"

namespace vow::rpc {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Checks that a new, well-behaved client is still served.
void expect_honest_clients_served(const TestServer& served) {
  net::EventLoop io_loop;
  Channel channel(io_loop, {.port = served.port});
  const auto pong = Client(channel).ping({}, 10s);
  EXPECT_TRUE(pong.ok()) << pong.error().message()
                         << "; server log: " << ::testing::PrintToString(served.lines.all());
}

void expect_closed(TestServer& served, const std::string& bytes, const std::string& reason) {
  RawSocket hostile = RawSocket::connect(served.port);
  hostile.send(bytes);
  EXPECT_TRUE(hostile.is_closed_within(10s)) << reason;
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr(reason)));
  expect_honest_clients_served(served);
}

TEST(ServerListens, OnIPv4IPv6AndHostNames) {
  for (const std::string address : {"127.0.0.1", "::1", "localhost"}) {
    net::ServerOptions options;
    options.address = address;
    TestServer served(options);
    served.start();
    Channel channel(served.io_loop, {.host = address, .port = served.port});
    EXPECT_TRUE(Client(channel).ping({}, 10s).ok()) << address;
  }
}

TEST(ServerListens, ReportsListenErrors) {
  TestServer first;
  first.start();
  net::ServerOptions same_port;
  same_port.port = first.port;
  testing::ThreadLoop loop(first.coordinator);
  const auto service = std::make_shared<Handler>(HandlerOptions{}, loop, 2);
  const auto in_use = net::Server(same_port, service).start();
  ASSERT_FALSE(in_use.ok());
  EXPECT_THAT(in_use.error(), HasSubstr("Address already in use"));
  net::ServerOptions remote;
  remote.address = "192.0.2.1";
  EXPECT_THAT(net::Server(remote, service).start().error(), HasSubstr("cannot listen on 192.0.2.1"));
  remote.address = "no-such-host.invalid";
  EXPECT_THAT(net::Server(remote, service).start().error(),
              HasSubstr("cannot listen on no-such-host.invalid"));
}

TEST(Server, ClosesAndLogsOnGarbage) {
  TestServer served;
  served.start();
  expect_closed(served, framed("garbage, garbage"), "not a Thrift binary protocol message");
  expect_closed(served, frame_header(0), "empty frame");
  expect_closed(served, "GET / HTTP/1.1\r\n\r\n", "exceeds the limit of 1048576 bytes");
  EXPECT_EQ(served.server->stats().dropped, 3u);
}

TEST(Server, ClosesOnMalformedCall) {
  TestServer served;
  served.start();
  expect_closed(served, crafted_call("vote", "\x0c"), "vote: truncated message");
  expect_closed(served, crafted_call("ping", std::string("\0\0", 2)), "ping: trailing bytes");
  expect_closed(served, crafted_call("votes", list_header(1'000'000'000)), "votes: ");
}

TEST(Server, ClosesOnOversizedInput) {
  net::ServerOptions options;
  options.max_frame_bytes = 10'000;
  HandlerOptions handler;
  handler.limits = {.max_string_bytes = 100, .max_container_elements = 50};
  TestServer served(options, handler);
  served.start();
  expect_closed(served, frame_header(10'001), "exceeds the limit of 10000 bytes");
  expect_closed(served, frame_header(0xffffffff), "exceeds the limit of 10000 bytes");
  expect_closed(served, crafted_call("votes", list_header(100'000'000)), "votes: ");
  expect_closed(served, crafted_call("votes", list_header(51) + std::string(60, '\0')), "votes: ");
  wire::Vote vote = sample_vote();
  vote.resource = std::string(101, 'r');
  wire::Coordinator_vote_pargs args;
  args.request = &vote;
  expect_closed(served, std::string(CallFrame::encode("vote", args).bytes()), "vote: ");
  vote.resource = std::string(100, 'r');
  EXPECT_EQ(served.client->vote(vote, 10s)->verdict, wire::Verdict::invalid);
}

TEST(Server, RateLimitsDisconnectLog) {
  TestServer served;
  served.start();
  for (int i = 0; i < 200; ++i) {
    RawSocket hostile = RawSocket::connect(served.port);
    hostile.send(frame_header(0));
    ASSERT_TRUE(hostile.is_closed_within(10s));
  }
  EXPECT_EQ(served.server->stats().dropped, 200u);
  EXPECT_LT(served.lines.all().size(), 100u);
  EXPECT_TRUE(eventually([&] {
    RawSocket hostile = RawSocket::connect(served.port);
    hostile.send(frame_header(0));
    return hostile.is_closed_within(10s) &&
           ::testing::Matches(HasSubstr("similar messages suppressed"))(served.lines.all().back());
  }));
}

TEST(Server, EnforcesConnectionLimit) {
  net::ServerOptions options;
  options.max_connections = 3;
  TestServer served(options);
  served.start();
  std::vector<RawSocket> idle;
  for (int i = 0; i < 3; ++i) idle.push_back(RawSocket::connect(served.port));
  ASSERT_TRUE(eventually([&] { return served.server->stats().connections == 3; }));
  EXPECT_TRUE(RawSocket::connect(served.port).is_closed_within(10s));
  EXPECT_EQ(served.server->stats().rejected, 1u);
  EXPECT_EQ(served.server->stats().connections, 3u);
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("the limit of 3 connections")));
  idle.pop_back();
  ASSERT_TRUE(eventually([&] { return served.server->stats().connections == 2; }));
  expect_honest_clients_served(served);
}

TEST(Server, EnforcesDescriptorLimit) {
  net::ServerOptions options;
  options.max_descriptors = 200;
  TestServer served(options);
  served.start();
  std::vector<RawSocket> idle;
  while (idle.size() < 200) idle.push_back(RawSocket::connect(served.port));
  ASSERT_TRUE(eventually([&] { return served.server->stats().rejected > 0; }));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("the remaining descriptors are reserved")));
  idle.clear();
  ASSERT_TRUE(eventually([&] { return served.server->stats().connections == 0; }));
  expect_honest_clients_served(served);
}

TEST(Server, ClosesOnSlowFrame) {
  net::ServerOptions options;
  options.frame_timeout_ms = 100;
  TestServer served(options);
  served.start();
  RawSocket loris = RawSocket::connect(served.port);
  loris.send(ping_frame());
  ASSERT_TRUE(loris.receive().has_value());
  loris.send(frame_header(100'000));
  // Sending an occasional byte does not extend the timeout.
  EXPECT_TRUE(eventually([&] { return !loris.send("x") || loris.is_closed_within(5ms); }, 1ms, 10s));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("frame still incomplete after")));
}

TEST(Server, ClosesWithoutFirstCall) {
  net::ServerOptions options;
  options.first_call_timeout_ms = 1000;
  TestServer served(options);
  served.start();
  ASSERT_TRUE(served.client->ping({}, 10s).ok());
  EXPECT_TRUE(RawSocket::connect(served.port).is_closed_within(10s));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("no call within")));
  EXPECT_TRUE(served.client->ping({}, 10s).ok());
  EXPECT_EQ(served.channel->stats().connects, 1u);
}

TEST(Server, ClosesIdleConnectionUnlessCallIsPending) {
  net::ServerOptions options;
  options.idle_timeout_ms = 500;
  TestServer served(options);
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never completes
  served.start();
  RawSocket waiting = RawSocket::connect(served.port);
  waiting.send(poll_frame());
  RawSocket idle = RawSocket::connect(served.port);
  idle.send(ping_frame());
  EXPECT_TRUE(idle.is_closed_within(10s));
  EXPECT_FALSE(waiting.is_closed_within(300ms));
  EXPECT_THAT(served.lines.all(), IsEmpty());
}

TEST(Server, PausesAtCallLimit) {
  net::ServerOptions options;
  options.max_calls_in_flight = 100;
  TestServer served(options);
  std::vector<services::PollCallback> waiting;
  served.coordinator.on_poll = [&](const auto&, services::PollCallback done) {
    waiting.push_back(std::move(done));
  };
  served.coordinator.on_close_session = [&](auto) {
    for (const auto& done : std::exchange(waiting, {})) done(services::PollResponse{});
  };
  served.start();
  // This client occupies the first I/O thread, so `eager` has the second to itself.
  ASSERT_TRUE(served.client->ping({}, 10s).ok());
  RawSocket eager = RawSocket::connect(served.port);
  std::string polls;
  for (int i = 0; i < 1000; ++i) polls += poll_frame(i);
  ASSERT_TRUE(eager.send(polls));
  ASSERT_TRUE(eventually([&] { return served.server->stats().pauses == 1; }));
  EXPECT_EQ(served.server->stats().calls_in_flight, 100u);
  EXPECT_EQ(served.server->stats().calls, 101u);
  expect_honest_clients_served(served);

  // Reading resumes as calls complete, and no response is lost.
  std::size_t responses = 0;
  net::FrameReader frame_reader(1u << 20);
  EXPECT_TRUE(eventually(
      [&] {
        EXPECT_TRUE(served.client->close_session({}, 10s).ok());
        const auto received = eager.receive(1ms);
        if (!received) return true;
        EXPECT_EQ(
            frame_reader.feed({reinterpret_cast<const std::uint8_t*>(received->data()), received->size()},
                              [&](net::Bytes) {
                                ++responses;
                                return true;
                              }),
            net::FrameReader::Status::ok);
        return responses == 1000;
      },
      0ms, 4s));
  EXPECT_EQ(responses, 1000u);
}

// A client that keeps sending calls and never reads.
class NonReadingClient {
 public:
  explicit NonReadingClient(std::uint16_t port) : socket_(RawSocket::connect_with_small_buffer(port)) {
    for (int i = 0; i < 1000; ++i) pings_ += ping_frame(i);
  }
  // Sends until the socket would block.
  void push() {
    while (const std::size_t written = socket_.send_some(std::string_view(pings_).substr(offset_)))
      offset_ = (offset_ + written) % pings_.size();
  }

 private:
  RawSocket socket_;
  std::string pings_;
  std::size_t offset_ = 0;
};

TEST(Server, PausesThenClosesNonReadingClient) {
  net::ServerOptions options;
  options.max_unsent_bytes = 100'000;
  options.write_timeout_ms = 1000;
  TestServer served(options);
  served.start();
  NonReadingClient non_readers(served.port);
  std::uint64_t unsent = 0;
  EXPECT_TRUE(eventually(
      [&] {
        non_readers.push();
        const net::ServerStats stats = served.server->stats();
        unsent = std::max(unsent, stats.unsent_bytes);
        return stats.dropped == 1;
      },
      1ms, 10s));
  EXPECT_GE(served.server->stats().pauses, 1u);
  EXPECT_GT(unsent, 0u);
  EXPECT_LT(unsent, 4 * options.max_unsent_bytes);
  EXPECT_TRUE(eventually([&] { return served.server->stats().unsent_bytes == 0; }, 1ms, 10s));
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("read no responses for")));
  expect_honest_clients_served(served);
}

TEST(Server, SendsSingleResponseOfAnySize) {
  net::ServerOptions options;
  options.max_unsent_bytes = 10'000;
  TestServer served(options);
  served.coordinator.on_poll = [](const auto&, const services::PollCallback& done) {
    const services::Command command{txn::Action::commit, sample_xid(3),
                                    txn::Preparation{*txn::BranchName::parse("b"), txn::Nonce(5)}, "db", 1};
    done(services::PollResponse{1, Term(1), std::vector<services::Command>(50'000, command)});
  };
  served.start();
  RawSocket client = RawSocket::connect_with_small_buffer(served.port);
  client.send(poll_frame());
  std::string response;
  const auto size = [&] {
    return net::frame_header_bytes + net::load_u32(reinterpret_cast<const std::uint8_t*>(response.data()));
  };
  while (response.size() < net::frame_header_bytes || response.size() < size()) {
    const auto more = client.receive(60s);  // encoding takes seconds of CPU time under ThreadSanitizer
    ASSERT_TRUE(more) << "closed after " << response.size() << " bytes";
    ASSERT_FALSE(more->empty()) << "no more after " << response.size() << " bytes";
    response += *more;
  }
  EXPECT_GT(response.size(), 100 * options.max_unsent_bytes);
}

TEST(Server, WriteTimeoutIgnoresUnflushedResponses) {
  net::ServerOptions options;
  options.write_timeout_ms = 0;  // checked every 10 ms, including in the middle of an iteration
  TestServer served(options);
  served.start();
  std::vector<std::unique_ptr<Channel>> channels;
  for (int i = 0; i < 64; ++i)
    channels.push_back(std::make_unique<Channel>(served.io_loop, ChannelOptions{.port = served.port}));
  for (int round = 0; round < 150; ++round)
    for (const auto& channel : channels) ASSERT_TRUE(Client(*channel).ping({}, 10s).ok());
  EXPECT_EQ(served.server->stats().dropped, 0u);
}

TEST(Server, LimitsTotalPartialFrameBytes) {
  net::ServerOptions options;
  options.max_total_partial_bytes = 1u << 20;
  TestServer served(options);
  served.start();
  std::vector<RawSocket> hogs;
  const std::string half = frame_header(1u << 20) + std::string(200'000, 'x');
  for (int i = 0; i < 20; ++i) {
    hogs.push_back(RawSocket::connect(served.port));
    hogs.back().send(half);
  }
  ASSERT_TRUE(eventually([&] { return served.server->stats().dropped >= 15; }));
  // The total exceeds the limit only until the offending connection is closed.
  EXPECT_TRUE(
      eventually([&] { return served.server->stats().partial_bytes <= options.max_total_partial_bytes; }));
  EXPECT_GT(served.server->stats().partial_bytes, 0u);
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("memory limit for partial frames")));
  // Small frames still succeed, even when fragmented.
  RawSocket honest = RawSocket::connect(served.port);
  const std::string ping = ping_frame();
  honest.send(ping.substr(0, 9));
  EXPECT_EQ(honest.receive(20ms), "");
  honest.send(ping.substr(9));
  EXPECT_THAT(honest.receive(), ::testing::Optional(::testing::Not(IsEmpty())));
  hogs.clear();
  EXPECT_TRUE(eventually([&] { return served.server->stats().partial_bytes == 0; }));
}

TEST(Server, LimitsTotalUnsentBytes) {
  net::ServerOptions options;
  options.max_total_unsent_bytes = 300'000;
  options.max_unsent_bytes = 100'000;
  TestServer served(options);
  served.start();
  std::vector<NonReadingClient> non_readers;
  for (int i = 0; i < 10; ++i) non_readers.emplace_back(served.port);
  std::uint64_t unsent = 0;
  EXPECT_TRUE(eventually([&] {
    for (NonReadingClient& entry : non_readers) entry.push();
    unsent = std::max(unsent, served.server->stats().unsent_bytes);
    return served.server->stats().dropped >= 3;
  }));
  EXPECT_LT(unsent, options.max_total_unsent_bytes + 4 * options.max_unsent_bytes);
  EXPECT_THAT(served.lines.all(), Contains(HasSubstr("memory limit for unsent responses")));
  expect_honest_clients_served(served);
}

TEST(Server, ReportsStats) {
  TestServer served;
  served.start();
  RawSocket client = RawSocket::connect(served.port);
  const std::string ping = ping_frame();
  client.send(ping + ping);
  std::size_t received = 0;
  while (served.server->stats().bytes_out == 0 || received < served.server->stats().bytes_out)
    received += client.receive(std::chrono::milliseconds(1))->size();
  const net::ServerStats stats = served.server->stats();
  EXPECT_EQ(stats.calls, 2u);
  EXPECT_EQ(stats.calls_in_flight, 0u);
  EXPECT_EQ(stats.bytes_in, 2 * ping.size());
  EXPECT_EQ(stats.bytes_out, received);
  EXPECT_EQ(stats.connections, 1u);
  EXPECT_EQ(stats.accepted, 1u);
}

TEST(Server, StopsWithCallsInFlight) {
  TestServer served;
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never completes
  served.start();
  RawSocket waiting = RawSocket::connect(served.port);
  waiting.send(poll_frame());
  ASSERT_TRUE(eventually([&] { return served.server->stats().calls_in_flight == 1; }));
  served.server->stop();
  EXPECT_TRUE(waiting.is_closed_within(10s));
}

}  // namespace
}  // namespace vow::rpc
