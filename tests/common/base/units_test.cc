// Tests of parsing and formatting durations, sizes and endpoints, and of edit distance.
#include "common/base/units.h"

#include <gtest/gtest.h>

#include "common/base/endpoint.h"
#include "common/base/strings.h"

namespace vow {
namespace {

TEST(Durations, ParsesUnits) {
  EXPECT_EQ(parse_duration_ms("250ms"), 250u);
  EXPECT_EQ(parse_duration_ms("10s"), 10'000u);
  EXPECT_EQ(parse_duration_ms("2m"), 120'000u);
  EXPECT_EQ(parse_duration_ms("24h"), 86'400'000u);
  EXPECT_EQ(parse_duration_ms("1d"), 86'400'000u);
  EXPECT_EQ(parse_duration_ms("0"), 0u);
}

TEST(Durations, RejectsInvalidInput) {
  for (const char* text : {"", "10", "s", "10 s", "-1s", "1.5s", "10S", "10sec", "99999999999999999999ms",
                           "9999999999999999999h"})
    EXPECT_EQ(parse_duration_ms(text), std::nullopt) << text;
}

TEST(Sizes, ParsesDecimalAndBinaryUnits) {
  EXPECT_EQ(parse_size_bytes("512"), 512u);
  EXPECT_EQ(parse_size_bytes("64MB"), 64'000'000u);
  EXPECT_EQ(parse_size_bytes("64MiB"), 67'108'864u);
  EXPECT_EQ(parse_size_bytes("1GiB"), 1'073'741'824u);
}

TEST(Sizes, RejectsInvalidInput) {
  for (const char* text : {"", "MB", "64 MB", "64mb", "-1", "1e3", "99999999999TiB"})
    EXPECT_EQ(parse_size_bytes(text), std::nullopt) << text;
}

TEST(Units, RoundTrips) {
  for (const std::uint64_t number : {0ull, 1ull, 999ull, 1000ull, 60'000ull, 90'000ull, 86'400'000ull}) {
    EXPECT_EQ(parse_duration_ms(format_duration(number)), number);
    EXPECT_EQ(parse_size_bytes(format_size(number)), number);
  }
  EXPECT_EQ(format_duration(90'000), "90s");
  EXPECT_EQ(format_size(64u << 20), "64MiB");
}

TEST(Units, HumanizesDurations) {
  EXPECT_EQ(humanize_duration(999), "999ms");
  EXPECT_EQ(humanize_duration(3450), "3.5s");
  EXPECT_EQ(humanize_duration(59'900), "59s");
  EXPECT_EQ(humanize_duration(130'000), "2m 10s");
  EXPECT_EQ(humanize_duration(7'500'000), "2h 5m");
  EXPECT_EQ(humanize_duration(200'000'000), "2d 7h");
}

TEST(Endpoints, ParsesHostAndPort) {
  EXPECT_EQ(parse_endpoint("node-a:7401"), (Endpoint{"node-a", 7401}));
  EXPECT_EQ(parse_endpoint("[::1]:7480"), (Endpoint{"::1", 7480}));
  EXPECT_EQ(to_string(Endpoint{"::1", 7480}), "[::1]:7480");
  EXPECT_EQ(to_string(Endpoint{}), "");
}

TEST(Endpoints, RejectsInvalidInput) {
  for (const char* text :
       {"", "node", ":7400", "node:", "node:x", "node:65536", "::1:7480", "http://node:7480"})
    EXPECT_EQ(parse_endpoint(text), std::nullopt) << text;
}

TEST(Endpoints, ParsesLists) {
  EXPECT_EQ(parse_endpoints(""), std::vector<Endpoint>{});
  EXPECT_EQ(parse_endpoints("a:1, b:2"), (std::vector<Endpoint>{{"a", 1}, {"b", 2}}));
  EXPECT_EQ(parse_endpoints("a:1,"), std::nullopt);
}

TEST(NodeAddresses, BareHostGetsEachDefaultPort) {
  const NodeAddress address = parse_node_addresses("a")->at(0);
  EXPECT_EQ(address.client(), (Endpoint{"a", 7400}));
  EXPECT_EQ(address.http(), (Endpoint{"a", 7480}));
}

TEST(NodeAddresses, HttpsSelectsTheHttpPort) {
  EXPECT_EQ(*parse_node_addresses("https://a:1"), *parse_node_addresses("http://a:1"));
}

TEST(NodeAddresses, MalformedElementIsRejected) {
  for (const char* text : {"", "a,", "a:b", "a:70000", "ftp://a", "http://", "http://a/v1", "::1"})
    EXPECT_FALSE(parse_node_addresses(text).ok()) << text;
}

TEST(EditDistance, CountsCharacterEdits) {
  EXPECT_EQ(edit_distance("lisen", "listen"), 1u);
  EXPECT_EQ(edit_distance("", "abc"), 3u);
  EXPECT_EQ(edit_distance("kitten", "sitting"), 3u);
}

TEST(SplitClusters, AcceptsAPlainListOrDistinctNames) {
  using Clusters = std::vector<ClusterEndpoints>;
  EXPECT_EQ(*split_clusters("a0,[::1]:7"), (Clusters{{"", "a0,[::1]:7"}}));
  EXPECT_EQ(*split_clusters("a=a0,a1; eu-2 = b0:7"), (Clusters{{"a", "a0,a1"}, {"eu-2", "b0:7"}}));
  for (const char* text : {"a0;b0", "a=a0;b0", "=a0", "a=a0;", "a=a0;a=a1", "a0,b=b0"})
    EXPECT_FALSE(split_clusters(text).ok()) << text;
}

}  // namespace
}  // namespace vow
