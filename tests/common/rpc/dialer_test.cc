#include "common/net/dialer.h"

#include <future>
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/common/rpc/raw_socket.h"
#include "tests/support/free_ports.h"

namespace vow::net {
namespace {

// Connects to a name that resolves to these loopback ports.
class DialerTest : public ::testing::Test {
 protected:
  ~DialerTest() override { loop_.stop(); }

  // Returns the port that was reached.
  Result<std::uint16_t, DialError> dial(const std::vector<std::uint16_t>& ports, DialOptions options = {}) {
    options.endpoint = {"cluster.test", 1};
    if (!ports.empty()) {
      options.resolve_name = [ports](const Endpoint&) {
        std::vector<SocketAddress> addresses;
        for (const std::uint16_t port : ports) addresses.push_back(resolve({"127.0.0.1", port})->front());
        return addresses;
      };
    }
    std::promise<Result<Transport, DialError>> dialed;
    loop_.run_and_wait(
        [&] { dialer_.emplace(loop_, options, [&](auto result) { dialed.set_value(std::move(result)); }); });
    const auto result = dialed.get_future().get();
    loop_.run_and_wait([&] { dialer_.reset(); });
    if (!result) return Failure{result.error()};
    return parse_endpoint(remote_address(result->socket))->port;
  }

  EventLoop loop_;
  std::optional<Dialer> dialer_;
  const rpc::RawListener first_;
  const rpc::RawListener second_;
};

TEST_F(DialerTest, StartsAtTheGivenAddress) {
  EXPECT_EQ(*dial({first_.port(), second_.port()}), first_.port());
  EXPECT_EQ(*dial({first_.port(), second_.port()}, {.endpoint = {}, .first_address = 3}), second_.port());
}

TEST_F(DialerTest, SkipsAddressesThatRefuseOrDropPackets) {
  // A listener with a full backlog does not complete handshakes.
  const Socket full = *listen_tcp("127.0.0.1", 0);
  ASSERT_EQ(::listen(full.get(), 0), 0);
  const rpc::RawSocket queued = rpc::RawSocket::connect(local_port(full));
  EXPECT_EQ(
      *dial({testing::free_port(), local_port(full), first_.port()}, {.endpoint = {}, .timeout_ms = 1'000}),
      first_.port());
  EXPECT_FALSE(
      dial({local_port(full), testing::free_port()}, {.endpoint = {}, .timeout_ms = 400}).error().is_refused);
  EXPECT_TRUE(dial({testing::free_port(), testing::free_port()}).error().is_refused);
}

TEST_F(DialerTest, TimesOutWhileTheLookupBlocks) {
  std::promise<void> unblock;
  const auto blocking = [unblocked = unblock.get_future().share()](const Endpoint&) {
    unblocked.wait();
    return resolve({"127.0.0.1", 1});
  };
  EXPECT_EQ(dial({}, {.endpoint = {}, .timeout_ms = 20, .resolve_name = blocking}).error().message,
            "cannot resolve host cluster.test: timed out after 20 ms");
  unblock.set_value();
}

}  // namespace
}  // namespace vow::net
