// Tests of Channel against a manually scripted server.
#include "common/rpc/channel.h"

#include <atomic>
#include <deque>
#include <future>
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/net/frame_reader.h"
#include "common/rpc/client.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {
namespace {

using ::testing::HasSubstr;
using Kind = CallFailure::Kind;
namespace protocol = apache::thrift::protocol;

// A server connection that the test drives step by step.
class ManualServer {
 public:
  explicit ManualServer(RawListener& listener) : socket_(listener.accept()) {}

  // Returns the seqid of the next call.
  std::int32_t next_call() {
    while (calls_.empty()) {
      const auto received = socket_.receive();
      VOW_CHECK(received && !received->empty(), "no call was received");
      const auto status =
          frame_reader_.feed({reinterpret_cast<const std::uint8_t*>(received->data()), received->size()},
                             [this](net::Bytes message) {
                               calls_.push_back(reader_.begin(message)->seqid);
                               return true;
                             });
      VOW_CHECK(status == net::FrameReader::Status::ok, "received an invalid frame");
    }
    const std::int32_t seqid = calls_.front();
    calls_.pop_front();
    return seqid;
  }
  void respond(std::int32_t seqid) {
    wire::Coordinator_ping_result result;
    result.__isset.success = true;
    write(protocol::T_REPLY, seqid, result);
  }
  void send_exception(std::int32_t seqid) {
    using apache::thrift::TApplicationException;
    write(protocol::T_EXCEPTION, seqid,
          TApplicationException(TApplicationException::INTERNAL_ERROR, "injected error"));
  }
  RawSocket& socket() { return socket_; }

 private:
  template <class Body>
  void write(protocol::TMessageType type, std::int32_t seqid, const Body& body) {
    std::string out;
    const std::size_t begin = net::begin_frame(out);
    writer_.write(out, type, "ping", seqid, body);
    net::end_frame(out, begin);
    VOW_CHECK(socket_.send(out), "the client disconnected");
  }

  RawSocket socket_;
  net::FrameReader frame_reader_{1u << 20};
  net::MessageReader reader_{net::MessageLimits{}};
  net::MessageWriter writer_;
  std::deque<std::int32_t> calls_;
};

// The eventual result of a call.
class PendingResult {
 public:
  Done<wire::Empty> done() {
    return [this](const CallResult<wire::Empty>& result) {
      promise_.set_value(result.ok() ? std::nullopt : std::optional(*result.error().failure()));
    };
  }
  // Waits for the call. Returns nullopt on success.
  std::optional<CallFailure> get() {
    VOW_CHECK(future_.wait_for(10s) == std::future_status::ready, "the call did not complete");
    return future_.get();
  }
  [[nodiscard]] bool is_ready() const { return future_.wait_for(0s) == std::future_status::ready; }

 private:
  std::promise<std::optional<CallFailure>> promise_;
  std::future<std::optional<CallFailure>> future_ = promise_.get_future();
};

class ChannelTest : public ::testing::Test {
 protected:
  void open(ChannelOptions options = {}) {
    if (options.port == 0) options.port = listener_.port();
    channel_.emplace(io_loop_, options);
    client_.emplace(*channel_);
  }
  PendingResult& ping(CallTimeout timeout = 10s) {
    PendingResult& call = *results_.emplace_back(std::make_unique<PendingResult>());
    client_->ping({}, timeout, call.done());
    return call;
  }
  std::vector<std::unique_ptr<PendingResult>> results_;
  RawListener listener_;
  net::EventLoop io_loop_;
  std::optional<Channel> channel_;
  std::optional<Client> client_;
};

TEST_F(ChannelTest, MatchesOutOfOrderResponses) {
  open();
  PendingResult& first = ping();
  PendingResult& second = ping();
  PendingResult& third = ping();
  ManualServer server(listener_);
  const std::int32_t one = server.next_call();
  const std::int32_t two = server.next_call();
  const std::int32_t three = server.next_call();
  server.respond(three);
  EXPECT_EQ(third.get(), std::nullopt);
  EXPECT_FALSE(first.is_ready());
  server.respond(one);
  EXPECT_EQ(first.get(), std::nullopt);
  EXPECT_FALSE(second.is_ready());
  server.respond(two);
  EXPECT_EQ(second.get(), std::nullopt);
}

TEST_F(ChannelTest, TimesOutCallAndDropsLateResponse) {
  open();
  PendingResult& short_call = ping(30ms);
  PendingResult& long_call = ping();
  ManualServer server(listener_);
  const std::int32_t late = server.next_call();
  const auto failure = short_call.get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::no_response);
  EXPECT_THAT(failure->message, HasSubstr("timed out waiting for a response from 127.0.0.1:"));
  EXPECT_FALSE(long_call.is_ready());
  server.respond(late);
  server.respond(server.next_call());
  EXPECT_EQ(long_call.get(), std::nullopt);
  EXPECT_EQ(channel_->stats().late_responses, 1u);
  EXPECT_EQ(channel_->stats().connects, 1u);
}

TEST_F(ChannelTest, HonorsEarlierDeadlineOfLaterCall) {
  open();
  PendingResult& long_call = ping(10s);
  ManualServer server(listener_);
  static_cast<void>(server.next_call());
  const auto begin = std::chrono::steady_clock::now();
  PendingResult& short_call = ping(30ms);
  EXPECT_EQ(short_call.get()->kind, Kind::no_response);
  EXPECT_LT(std::chrono::steady_clock::now() - begin, 3s);
  EXPECT_FALSE(long_call.is_ready());
}

TEST_F(ChannelTest, IsolatesExceptionsAndUnknownResponses) {
  open();
  PendingResult& failing = ping();
  PendingResult& other = ping();
  ManualServer server(listener_);
  server.send_exception(server.next_call());
  const auto failure = failing.get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::no_response);
  EXPECT_THAT(failure->message, HasSubstr("injected error"));
  server.respond(123456);
  server.respond(-1);
  server.respond(server.next_call());
  EXPECT_EQ(other.get(), std::nullopt);
  EXPECT_EQ(channel_->stats().connects, 1u);
}

TEST_F(ChannelTest, FailsCallsOnDisconnectAndReconnects) {
  open();
  PendingResult& served = ping();
  {
    ManualServer server(listener_);
    server.respond(server.next_call());
    EXPECT_EQ(served.get(), std::nullopt);
    PendingResult& lost = ping();
    static_cast<void>(server.next_call());
    EXPECT_FALSE(lost.is_ready());
  }
  const auto failure = results_.back()->get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::no_response);
  EXPECT_THAT(failure->message, HasSubstr("closed the connection"));
  PendingResult& again = ping();
  ManualServer server(listener_);
  server.respond(server.next_call());
  EXPECT_EQ(again.get(), std::nullopt);
  EXPECT_EQ(channel_->stats().connects, 2u);
}

TEST_F(ChannelTest, ReportsUnsentCall) {
  open({.port = testing::free_port()});
  const auto failure = ping().get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::unsent);
  EXPECT_THAT(failure->message, HasSubstr("Connection refused"));
}

TEST_F(ChannelTest, FailsFastDuringBackoff) {
  open({.port = testing::free_port(), .initial_backoff_ms = 60'000, .max_backoff_ms = 60'000});
  EXPECT_EQ(ping().get()->kind, Kind::unsent);
  PendingResult& immediate = ping();
  EXPECT_TRUE(immediate.is_ready());
  EXPECT_THAT(immediate.get()->message, HasSubstr("the next attempt is in"));
  EXPECT_EQ(channel_->stats().failed_connects, 1u);
}

TEST_F(ChannelTest, BacksOffWhenServerClosesWithoutResponding) {
  open({.initial_backoff_ms = 60'000, .max_backoff_ms = 60'000});
  PendingResult& lost = ping();
  static_cast<void>(listener_.accept());
  EXPECT_NE(lost.get(), std::nullopt);
  EXPECT_THAT(ping().get()->message, HasSubstr("the next attempt is in"));
  EXPECT_FALSE(listener_.has_connection_within(20ms));
}

TEST_F(ChannelTest, FailsFastInCallbackDuringBackoff) {
  open({.initial_backoff_ms = 60'000, .max_backoff_ms = 60'000});
  PendingResult next;
  std::promise<bool> was_ready;
  client_->ping({}, 10s, [&](const auto&) {
    client_->ping({}, 10s, next.done());
    was_ready.set_value(next.is_ready());
  });
  static_cast<void>(listener_.accept());
  EXPECT_TRUE(was_ready.get_future().get());
  EXPECT_EQ(next.get()->kind, Kind::unsent);
}

TEST_F(ChannelTest, BackoffIsExponential) {
  open({.port = testing::free_port(), .initial_backoff_ms = 1, .max_backoff_ms = 60'000});
  const auto start = std::chrono::steady_clock::now();
  ASSERT_TRUE(
      eventually([&] { return !client_->ping({}, 10s).ok() && channel_->stats().failed_connects >= 10; }));
  EXPECT_GT(std::chrono::steady_clock::now() - start, 200ms) << "at least half of 1 + 2 + ... + 256 ms";
}

TEST_F(ChannelTest, ReconnectsAfterBackoff) {
  open({.initial_backoff_ms = 1, .max_backoff_ms = 20});
  PendingResult& lost = ping();
  static_cast<void>(listener_.accept());
  EXPECT_NE(lost.get(), std::nullopt);
  EXPECT_TRUE(eventually([&] {
    static_cast<void>(ping());
    return listener_.has_connection_within(1ms);
  }));
}

TEST_F(ChannelTest, TimesOutConnect) {
  // A listener with a full backlog does not complete handshakes.
  net::Socket full(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  ASSERT_EQ(::bind(full.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  ASSERT_EQ(::listen(full.get(), 0), 0);
  std::vector<RawSocket> waiting;
  waiting.push_back(RawSocket::connect(net::local_port(full)));
  open({.port = net::local_port(full), .connect_timeout_ms = 50});
  const auto failure = ping().get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::unsent);
  EXPECT_THAT(failure->message, HasSubstr("timed out after 50 ms"));
}

TEST_F(ChannelTest, DisconnectsOnInvalidFrame) {
  open();
  PendingResult& call = ping();
  ManualServer server(listener_);
  static_cast<void>(server.next_call());
  server.socket().send("HTTP/1.1 400 Bad Request\r\n\r\n");
  EXPECT_EQ(call.get()->kind, Kind::no_response);
  EXPECT_TRUE(server.socket().is_closed_within(10s));
}

TEST_F(ChannelTest, DisconnectsOnInvalidMessage) {
  open();
  PendingResult& call = ping();
  ManualServer server(listener_);
  static_cast<void>(server.next_call());
  server.socket().send(framed("garbage, garbage"));
  EXPECT_EQ(call.get()->kind, Kind::no_response);
  EXPECT_TRUE(server.socket().is_closed_within(10s));
}

TEST_F(ChannelTest, LimitsCallsInFlight) {
  open({.max_calls_in_flight = 2});
  static_cast<void>(ping());
  static_cast<void>(ping());
  const auto failure = ping().get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::unsent);
  EXPECT_THAT(failure->message, HasSubstr("too many calls in flight (2)"));
}

TEST_F(ChannelTest, LimitsUnsentBytes) {
  open({.max_unsent_bytes = 1u << 20});
  std::vector<wire::Vote> votes(1000, sample_vote());
  std::atomic<int> unsent = 0;
  const auto call = [&] {
    client_->votes(votes, 60s, [&](const auto& result) {
      if (result.error().failure()->kind == Kind::unsent) ++unsent;
    });
  };
  call();
  const RawSocket silent = listener_.accept();
  EXPECT_TRUE(eventually([&] {
    call();
    return unsent > 0;
  }));
  channel_.reset();
}

TEST_F(ChannelTest, FailsPendingCallsOnDestruction) {
  open();
  PendingResult& call = ping();
  ManualServer server(listener_);
  static_cast<void>(server.next_call());
  channel_.reset();
  const auto failure = call.get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::no_response);
  EXPECT_THAT(failure->message, HasSubstr("the channel was closed"));
}

TEST_F(ChannelTest, ResolvesHostNames) {
  TestServer served;
  served.start();
  open({.host = "localhost", .port = served.port});
  EXPECT_TRUE(client_->ping({}, 10s).ok());
  channel_.reset();
  open({.host = "no-such-host.invalid", .port = served.port});
  const auto failure = ping().get();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(failure->kind, Kind::unsent);
}

TEST_F(ChannelTest, SupportsConcurrentCallers) {
  TestServer served;
  std::atomic<std::uint64_t> votes = 0;
  served.coordinator.on_vote = [&](const txn::Vote& vote) {
    ++votes;
    return txn::Response{txn::Verdict::accepted, txn::Reason::none, vote.xid.sequence};
  };
  served.start();
  constexpr int threads = 8;
  constexpr int calls = 500;
  std::atomic<int> correct = 0;
  std::vector<std::thread> running;
  for (int t = 0; t < threads; ++t)
    running.emplace_back([&, t] {
      for (int i = 0; i < calls; ++i) {
        const int number = t * calls + i;
        const auto response = served.client->vote(sample_vote(static_cast<std::uint32_t>(number)), 10s);
        if (response.ok() && response->unfinished == number) ++correct;
      }
    });
  for (std::thread& thread : running) thread.join();
  EXPECT_EQ(correct, threads * calls);
  EXPECT_EQ(votes, static_cast<std::uint64_t>(threads * calls));
  EXPECT_EQ(served.server->stats().accepted, 1u);
}

}  // namespace
}  // namespace vow::rpc
