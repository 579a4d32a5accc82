// Tests of peer address parsing.
#include "coordinator/cluster/peers/address.h"

#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::peers {
namespace {

std::string canonical(std::string_view text) {
  const auto address = parse_peer_address(text);
  return address.ok() ? to_string(*address) : address.error();
}

TEST(PeerAddress, Canonicalizes) {
  EXPECT_EQ(canonical("node-b:7401"), "node-b:7401");
  EXPECT_EQ(canonical("node-b"), "node-b:7401");
  EXPECT_EQ(canonical(" Node-B.Example.ORG:9000\t"), "node-b.example.org:9000");
  EXPECT_EQ(canonical("10.0.0.1:1"), "10.0.0.1:1");
  EXPECT_EQ(canonical("[::1]"), "[::1]:7401");
  EXPECT_EQ(canonical("[FE80::1]:65535"), "[fe80::1]:65535");
}

TEST(PeerAddress, ReportsInvalidAddresses) {
  using ::testing::HasSubstr;
  EXPECT_THAT(canonical(""), HasSubstr("invalid peer address '': missing host; use host:port"));
  EXPECT_THAT(canonical(":7401"), HasSubstr("missing host"));
  EXPECT_THAT(canonical("a b:7401"), HasSubstr("' ' is not allowed"));
  EXPECT_THAT(canonical("http://a:7401"), HasSubstr("invalid peer address"));
  EXPECT_THAT(canonical("[::1"), HasSubstr("missing ']'"));
  EXPECT_THAT(canonical("fe80::1"), HasSubstr("an IPv6 address must be in brackets"));
  for (const char* port : {"a:", "a:0", "a:65536", "a:74o1", "a:-1", "[::1]x", "[::1]:"})
    EXPECT_THAT(canonical(port), HasSubstr("port must be a number from 1 to 65535")) << port;
  EXPECT_THAT(canonical(std::string(254, 'a')), HasSubstr("too long"));
}

TEST(PeerAddress, ListIsSortedAndDeduplicated) {
  const std::vector<std::string> written = {"c", "A:7401", "b:7402", "a"};
  const auto list = parse_peer_list(written);
  ASSERT_TRUE(list.ok());
  EXPECT_EQ(to_string(*list), "a:7401, b:7402, c:7401");
  const std::vector<std::string> wrong = {"a", "b:port"};
  EXPECT_FALSE(parse_peer_list(wrong).ok());
  std::vector<std::string> many;
  for (int i = 0; i < 16; ++i) many.push_back("node" + std::to_string(i));
  const auto too_many = parse_peer_list(many);
  ASSERT_FALSE(too_many.ok());
  EXPECT_EQ(too_many.error(), "too many initial members (16): a cluster has at most 15");
}

}  // namespace
}  // namespace vow::peers
