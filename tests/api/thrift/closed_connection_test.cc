// When a connection closes, the coordinator is notified of the sessions that polled over it.
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"

namespace vow::rpc {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::Ne;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

TEST(ClosedConnection, DisconnectsItsSessions) {
  TestServer served;
  std::vector<std::uint64_t> connections;
  std::promise<std::pair<txn::SessionNumber, std::uint64_t>> cut_off;
  std::promise<void> has_both;
  served.coordinator.on_poll = [&](const services::PollRequest& poll,
                                   const services::PollCallback&) {  // never responds
    connections.push_back(poll.connection_id);
    if (connections.size() == 2) has_both.set_value();
  };
  served.coordinator.on_cut_off = [&](txn::SessionNumber session, std::uint64_t connection) {
    if (session == txn::SessionNumber(13)) cut_off.set_value({session, connection});
  };
  served.start();
  wire::PollRequest poll;
  poll.session = 12;
  poll.max_commands = 10;
  poll.wait_ms = 20'000;
  served.client->poll(poll, 20s, [](const auto&) {});
  {
    Channel channel(served.io_loop, ChannelOptions{.port = served.port});
    Client other(channel);
    poll.session = 13;
    other.poll(poll, 20s, [](const auto&) {});
    ASSERT_EQ(has_both.get_future().wait_for(5s), std::future_status::ready);
  }
  auto notified = cut_off.get_future();
  ASSERT_EQ(notified.wait_for(5s), std::future_status::ready);
  const auto [session, connection] = notified.get();
  EXPECT_EQ(session, txn::SessionNumber(13));
  EXPECT_THAT(connections, UnorderedElementsAre(connection, Ne(connection)));
  EXPECT_THAT(connections, Not(Contains(0u)));
}

TEST(ClosedConnection, DisconnectFollowsLastPoll) {
  TestServer served;
  std::vector<std::string> events;
  std::promise<void> finished;
  served.coordinator.on_poll = [&](const services::PollRequest& poll, const services::PollCallback&) {
    events.push_back("poll of " + std::to_string(poll.session.value()));
  };
  served.coordinator.on_cut_off = [&](txn::SessionNumber session, std::uint64_t) {
    events.push_back("end of " + std::to_string(session.value()));
    finished.set_value();
  };
  served.start();
  RawSocket::connect(served.port)
      .send(poll_frame(1, 14) + framed("no message"));  // the malformed frame closes the connection
  ASSERT_EQ(finished.get_future().wait_for(5s), std::future_status::ready);
  EXPECT_THAT(events, ElementsAre("poll of 14", "end of 14"));
}

}  // namespace
}  // namespace vow::rpc
