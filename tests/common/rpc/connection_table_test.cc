#include "common/net/connection_table.h"

#include <deque>

#include <gtest/gtest.h>

#include "tests/common/rpc/raw_socket.h"

namespace vow::net {
namespace {

class ConnectionTableTest : public ::testing::Test {
 protected:
  struct Pair {
    Pair(const std::shared_ptr<ConnectionTable>& table, const std::array<int, 2>& ends,
         const std::string& host)
        : server(ends[0]), client(Socket(ends[1])), slot(table, ends[0], host + ":1", true) {}
    [[nodiscard]] bool is_displaced() { return !client.receive(std::chrono::milliseconds(0)); }

    Socket server;
    rpc::RawSocket client;
    ConnectionSlot slot;
  };

  Pair& connect(const std::string& host = "10.0.0.1") {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    return pairs_.emplace_back(table_, ends, host);
  }
  ConnectionSlot& connect_as(const std::string& principal) {
    ConnectionSlot& slot = connect().slot;
    EXPECT_TRUE(slot.assign(principal));
    return slot;
  }

  const std::shared_ptr<ConnectionTable> table_ = std::make_shared<ConnectionTable>(
      ConnectionTable::Limits{.connections = 8, .strangers = 6, .bytes = {100'000, 100'000}});
  std::deque<Pair> pairs_;
};

TEST_F(ConnectionTableTest, AFloodDisplacesOnlyItsOwnConnections) {
  Pair &other_host = connect("10.0.0.2"), &in_handshake = connect(), &authenticated = connect();
  in_handshake.slot.end_silence();
  ASSERT_TRUE(authenticated.slot.assign("cert:a"));
  Pair& first = connect();
  for (int i = 0; i < 20; ++i) connect();
  EXPECT_TRUE(first.is_displaced());
  for (Pair* kept : {&other_host, &in_handshake, &authenticated, &pairs_.back()})
    EXPECT_FALSE(kept->is_displaced());
  EXPECT_EQ(table_->stats().strangers, 6u);
  pairs_.clear();
  EXPECT_EQ(table_->stats().strangers + table_->stats().admitted.connections, 0u);
}

TEST_F(ConnectionTableTest, APrincipalLeavesConnectionsForOthers) {
  for (int i = 0; i < 4; ++i) connect_as("cert:a");
  ConnectionSlot& excess = connect().slot;
  EXPECT_FALSE(excess.assign("cert:a"));
  EXPECT_TRUE(excess.is_stranger());
  EXPECT_TRUE(pairs_.front().slot.assign("cert:b"));
  EXPECT_TRUE(pairs_.front().slot.assign(""));
  EXPECT_TRUE(excess.assign("cert:a"));
  connect_as("cert:b");
}

TEST_F(ConnectionTableTest, APrincipalLeavesMemoryForOthers) {
  for (const Buffer buffer : {Buffer::partial, Buffer::unsent}) {
    ConnectionSlot &first = connect_as("cert:a"), &second = connect_as("cert:a");
    EXPECT_TRUE(first.charge(buffer, 45'000));
    EXPECT_FALSE(second.charge(buffer, 10'000));
    EXPECT_TRUE(second.charge(buffer, 1'000));
    EXPECT_TRUE(connect_as("cert:b").charge(buffer, 20'000));
    pairs_.clear();
    EXPECT_EQ(table_->stats().admitted.bytes, (std::array<std::size_t, 2>{}));
  }
}

TEST_F(ConnectionTableTest, StrangersHaveAnAllowanceAndUseNoSharedMemory) {
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(connect().slot.charge(Buffer::partial, 60'000));
  EXPECT_TRUE(connect_as("cert:a").charge(Buffer::partial, 45'000));
  ConnectionSlot& stranger = connect().slot;
  EXPECT_FALSE(stranger.charge(Buffer::partial, 70'000));
  int requests = 1;
  while (stranger.count_request(20) && requests < 1'000) ++requests;
  EXPECT_EQ(requests, 128);
  ASSERT_TRUE(stranger.assign("cert:b"));
  EXPECT_TRUE(stranger.count_request(1u << 20));
}

}  // namespace
}  // namespace vow::net
