// The HTTP endpoints that the client's `raft` registry reads.
#include <list>
#include <set>

#include "tests/server/seata/cluster.h"
#include "tests/support/certificates.h"

namespace vow::seata_client {
namespace {

using ::testing::UnorderedElementsAre;

struct Metadata {
  std::int64_t term = 0;
  std::vector<std::uint16_t> leaders{};                       // Seata ports
  std::set<std::pair<std::uint16_t, std::uint16_t>> nodes{};  // Seata and metadata ports
};

std::uint16_t port_of(const Poco::JSON::Object::Ptr& endpoint) {
  EXPECT_THAT(endpoint->getNames(), UnorderedElementsAre("host", "port"));
  EXPECT_EQ(endpoint->getValue<std::string>("host"), "127.0.0.1");
  return endpoint->getValue<std::uint16_t>("port");
}

// The client's JSON parser fails on any additional field.
Metadata read_metadata(std::uint16_t port) {
  const http::Reply reply = http::call(port, "GET", "/metadata/v1/cluster?group=default");
  EXPECT_EQ(reply.status, 200);
  const Poco::JSON::Object::Ptr json = reply.json();
  EXPECT_THAT(json->getNames(), UnorderedElementsAre("storeMode", "term", "nodes"));
  EXPECT_EQ(reply.member("storeMode"), "raft");
  Metadata metadata{.term = json->getValue<std::int64_t>("term")};
  const Poco::JSON::Array::Ptr nodes = json->getArray("nodes");
  for (unsigned i = 0; i < nodes->size(); ++i) {
    const Poco::JSON::Object::Ptr node = nodes->getObject(i);
    EXPECT_THAT(node->getNames(), UnorderedElementsAre("group", "role", "control", "transaction"));
    EXPECT_EQ(node->getValue<std::string>("group"), "default");
    const auto role = node->getValue<std::string>("role");
    EXPECT_THAT(role, AnyOf("LEADER", "FOLLOWER"));
    const std::uint16_t seata_port = port_of(node->getObject("transaction"));
    metadata.nodes.emplace(seata_port, port_of(node->getObject("control")));
    if (role == "LEADER") metadata.leaders.push_back(seata_port);
  }
  return metadata;
}

class SeataMetadata : public ::testing::Test {
 protected:
  // Waits until the node lists all members, with the current leader.
  Metadata settled(std::size_t node) {
    Metadata metadata;
    EXPECT_TRUE(eventually(
        [&] {
          metadata = read_metadata(cluster_.metadata_port(node));
          return metadata.nodes.size() == 3 &&
                 metadata.leaders == std::vector{cluster_.port(cluster_.leader())};
        },
        20ms));
    return metadata;
  }
  static std::string watch_request(std::int64_t term) {
    return http::request_text("POST", "/metadata/v1/watch?timeout=30000", fmt::format("default={}", term),
                              "Content-Type: application/x-www-form-urlencoded\r\n");
  }

  Cluster cluster_{3};
};

TEST_F(SeataMetadata, EveryNodeListsAllMembersAndTheLeader) {
  for (std::size_t node = 0; node < 3; ++node) {
    const Metadata metadata = settled(node);
    EXPECT_EQ(cluster_.processes().metric(node, "vow_term"), static_cast<double>(metadata.term));
    for (std::size_t member = 0; member < 3; ++member)
      EXPECT_TRUE(metadata.nodes.contains({cluster_.port(member), cluster_.metadata_port(member)}));
  }
}

TEST_F(SeataMetadata, WatchEndsOnceTheLeaderOfAHigherTermIsKnown) {
  const std::size_t node = cluster_.follower();
  const Metadata before = settled(node);
  http::RawClient watcher(cluster_.metadata_port(node));
  watcher.send(watch_request(before.term - 1));
  EXPECT_EQ(watcher.read().status, 200);

  http::RawClient waiting(cluster_.metadata_port(node));
  waiting.send(watch_request(before.term));
  EXPECT_FALSE(waiting.take(1, quiet_period));
  cluster_.processes().kill(cluster_.leader());
  EXPECT_EQ(waiting.read().status, 200);
  const Metadata after = read_metadata(cluster_.metadata_port(node));
  EXPECT_GT(after.term, before.term);
  EXPECT_EQ(after.leaders, std::vector{cluster_.port(cluster_.leader())});
}

TEST_F(SeataMetadata, NodeWithoutAQuorumNamesTheLastLeaderAndItsTerm) {
  const std::size_t node = cluster_.follower();
  const Metadata before = settled(node);
  for (const std::size_t offset : {1u, 2u}) cluster_.processes().kill((node + offset) % 3);
  const auto has_no_leader = [&] {
    return http::call(cluster_.processes().http_port(node), "GET", "/v1/cluster").member("leader").empty();
  };
  ASSERT_TRUE(eventually(has_no_leader, 20ms));

  const auto has_changed = [&] {
    const Metadata current = read_metadata(cluster_.metadata_port(node));
    return current.term != before.term || current.leaders != before.leaders;
  };
  EXPECT_FALSE(eventually(has_changed, 50ms, quiet_period));
}

TEST(SeataLogin, ReturnsAToken) {
  const Cluster cluster(1);
  const http::Reply reply = http::call(cluster.metadata_port(0), "POST", "/api/v1/auth/login",
                                       R"({"username":"seata","password":"seata"})");
  EXPECT_EQ(reply.status, 200);
  EXPECT_EQ(reply.member("code"), "200");
  EXPECT_THAT(reply.member("data"), ::testing::Not(AnyOf("", "(none)")));
}

TEST(SeataLogin, IsRequiredIfThePortHasUsers) {
  const testing::TemporaryDirectory directory;
  const std::string keys = directory.path() + "/keys";
  testing::Authority::write(keys, "orders=orders-secret\nmetadata:seata=right\n");
  const Cluster cluster(1, {"--seata.access_keys_file=" + keys});
  const auto log_in = [&](const char* user, const char* password) {
    return http::call(cluster.metadata_port(0), "POST", "/api/v1/auth/login",
                      fmt::format(R"({{"username":"{}","password":"{}"}})", user, password));
  };
  const auto status_with = [&](const std::string& token) {
    http::RawClient client(cluster.metadata_port(0));
    client.send(http::request_text("GET", "/metadata/v1/cluster", "", "Authorization: " + token + "\r\n"));
    return client.read().status;
  };
  EXPECT_EQ(log_in("seata", "wrong").status, 401);
  EXPECT_EQ(log_in("orders", "orders-secret").status, 401);
  EXPECT_EQ(status_with("vow"), 401);
  EXPECT_EQ(status_with(log_in("seata", "right").member("data")), 200);
}

TEST(SeataMetadataPort, WatchesOfOneHostLeaveConnectionsFree) {
  const Cluster cluster(1, {"--seata.max_connections=8"});
  std::list<http::RawClient> watchers;
  const auto is_held = [&] {
    http::RawClient& watcher = watchers.emplace_back(cluster.metadata_port(0));
    watcher.send(http::request_text("POST", "/metadata/v1/watch", "default=1000"));
    return !watcher.take(1, quiet_period);
  };
  std::size_t held = 0;
  while (held < 8 && is_held()) ++held;
  EXPECT_EQ(held, 4u);
}

// The port may have no authentication, so it must not serve Vow's API.
TEST(SeataMetadataPort, ServesNothingElse) {
  const Cluster cluster(1);
  for (const char* target : {"/v1/transactions", "/metrics", "/console/"})
    EXPECT_EQ(http::call(cluster.metadata_port(0), "GET", target).status, 404) << target;
}

}  // namespace
}  // namespace vow::seata_client
