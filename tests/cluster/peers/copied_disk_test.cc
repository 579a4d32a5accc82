// Tests of two processes with one id, over real sockets. The original remains the member, and no message of
// the copy is delivered.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cluster/peers/host.h"

namespace vow::peers {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t original_process = 1000;
constexpr std::uint64_t copy_process = 2000;

PeerLinkOptions fast() {
  PeerLinkOptions options;
  options.min_backoff_ms = 5;
  options.max_backoff_ms = 20;
  options.handshake_retry_ms = 5;
  options.identity = {.abandoned_ms = 200, .paused_ms = 600'000, .closed_ms = 50};
  return options;
}

// Node a, and a member b that may have a second process.
class CopiedDisk : public ::testing::Test {
 protected:
  CopiedDisk() { host_a.listen(); }

  std::unique_ptr<PeerHost> start_b(std::uint64_t process_id, std::uint16_t port = 0) {
    auto host = std::make_unique<PeerHost>(
        PeerHost::Options{.id = b, .port = port, .link = fast(), .process_id = process_id});
    host->listen();
    // The replicated membership, which all processes share.
    if (known_b.empty()) known_b = host->address();
    host->links->set_peers({{a, host_a.address()}, {b, known_b}});
    host_a.links->set_peers({{a, host_a.address()}, {b, known_b}});
    return host;
  }
  // Resends a heartbeat until node a receives it.
  [[nodiscard]] bool delivers_heartbeat(PeerHost& host, std::uint64_t number) {
    return host_a.wait([&] {
      host.links->send(heartbeat(b, a, number));
      return !host_a.received.empty() && heartbeat_number(host_a.received.back()) == number;
    });
  }

  PeerHost host_a{{.id = a, .link = fast(), .process_id = 1}};
  std::string known_b;
};

TEST_F(CopiedDisk, IsRejectedWhileOriginalRuns) {
  const auto member = start_b(original_process);
  ASSERT_TRUE(delivers_heartbeat(*member, 1));
  const auto second = start_b(copy_process);
  ASSERT_TRUE(second->wait([&] {
    second->links->send(heartbeat(b, a, 666));
    return second->links->replaced_by().has_value();
  }));
  EXPECT_EQ(second->links->replaced_by(), member->address());
  EXPECT_TRUE(host_a.wait_for_lines("node 2 is running twice, at " + member->address() + " and at '" +
                                    second->address() + "'"));
  EXPECT_TRUE(member->wait([&] {
    return std::any_of(member->lines.begin(), member->lines.end(), [](const std::string& line) {
      return line.find("has this node's id (2)") != line.npos;
    });
  }));
  ASSERT_TRUE(delivers_heartbeat(*member, 2));
  EXPECT_TRUE(host_a.wait([&] {
    return std::none_of(host_a.received.begin(), host_a.received.end(),
                        [](const node::PeerMessage& message) { return heartbeat_number(message) == 666; });
  }));
  EXPECT_FALSE(member->links->replaced_by());
  EXPECT_EQ(host_a.links->advertised_addresses().at(b).peer, member->address());
}

TEST_F(CopiedDisk, RestartIsNotMistakenForCopy) {
  auto member = start_b(original_process);
  ASSERT_TRUE(delivers_heartbeat(*member, 1));
  const std::uint16_t port = member->port;
  member.reset();
  member = start_b(original_process + 1, port);
  EXPECT_TRUE(delivers_heartbeat(*member, 2));
}

TEST_F(CopiedDisk, MoveIsNotMistakenForCopy) {
  auto member = start_b(original_process);
  ASSERT_TRUE(delivers_heartbeat(*member, 1));
  member.reset();
  member = start_b(original_process + 1);
  ASSERT_NE(member->address(), known_b);
  EXPECT_TRUE(delivers_heartbeat(*member, 2));
  EXPECT_EQ(host_a.links->advertised_addresses().at(b).peer, member->address());
  EXPECT_TRUE(member->links->is_old_address_vacated());
}

TEST_F(CopiedDisk, SingleNodeDetectsItsOwnCopy) {
  PeerHost alone({.id = b, .link = fast(), .process_id = original_process});
  alone.listen();
  PeerHost second({.id = b, .link = fast(), .process_id = copy_process});
  second.links->set_peers({{b, alone.address()}});
  EXPECT_FALSE(second.links->is_old_address_vacated());
  ASSERT_TRUE(second.wait([&] { return second.links->replaced_by().has_value(); }));
  EXPECT_FALSE(second.links->is_old_address_vacated());
  EXPECT_EQ(second.links->replaced_by(), alone.address());
}

TEST_F(CopiedDisk, HostAliasIsNotMistakenForCopy) {
  PeerHost alone({.id = b, .link = fast(), .process_id = original_process});
  alone.listen();
  alone.links->set_peers({{b, "localhost:" + std::to_string(alone.port)}});
  EXPECT_TRUE(alone.wait([&] { return alone.links->is_old_address_vacated(); }));
  EXPECT_FALSE(alone.links->replaced_by());
}

}  // namespace
}  // namespace vow::peers
