// Tests of cluster bootstrap over real sockets.
#include "coordinator/cluster/discovery/bootstrap.h"

#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/cluster/discovery/peer_query.h"
#include "coordinator/cluster/discovery/wire.h"
#include "tests/cluster/peers/host.h"

namespace vow::discovery {
namespace {

using ::testing::HasSubstr;

// A node without a cluster, and its discovery result.
struct NewNode {
  explicit NewNode(NodeId id, std::uint16_t port = 0)
      : host({.id = id, .cluster_id = ClusterId(), .port = port}) {}
  ~NewNode() {
    stop = true;
    if (thread.joinable()) thread.join();
  }
  DiscoveryOptions options(const peers::PeerList& initial) {
    return {
        .self = host.links->self(),
        .address = host.address(),
        .initial = initial,
        .process_id = host.links->self().value(),
        .query_interval_ms = 5,
        .query_timeout_ms = 500,
        .progress_interval_ms = 20,
        .log = [this](const std::string& line) { host.monitor.change([&] { host.lines.push_back(line); }); }};
  }
  void start_discovery(const peers::PeerList& initial) {
    thread = std::thread([this, options = options(initial)] {
      set_result(ClusterDiscovery(options, *host.service).wait(stop));
    });
  }
  [[nodiscard]] bool has_logged(const std::string& text) {
    return host.wait(
        [&] { return !host.lines.empty() && host.lines.back().find(text) != std::string::npos; });
  }
  void set_result(DiscoveryResult outcome) {
    host.monitor.change([&] { result.emplace(std::move(outcome)); });
  }
  [[nodiscard]] bool wait() {
    return host.wait([&] { return result.has_value(); });
  }
  // Waits for discovery and returns the resulting cluster.
  [[nodiscard]] FormedCluster cluster() {
    if (!wait() || !result->ok() || !result->value()) return {};
    return result->value()->cluster;
  }

  peers::PeerHost host;
  std::atomic<bool> stop = false;
  std::optional<DiscoveryResult> result;  // guarded by host.awaited
  std::thread thread;
};

class ClusterDiscoveryTest : public ::testing::Test {
 protected:
  // Creates three nodes that are all in the initial list.
  void SetUp() override {
    for (std::size_t i = 0; i < 3; ++i) {
      nodes_.push_back(std::make_unique<NewNode>(NodeId(i + 1)));
      initial_.insert(nodes_[i]->host.address());
      members_.emplace(NodeId(i + 1), nodes_[i]->host.address());
    }
  }
  peers::PeerHost& host(std::size_t i) { return nodes_[i]->host; }
  // Announces the cluster, as a node does after persisting it.
  void announce_cluster(std::size_t i) {
    host(i).service->set_discovery_response(formed_response(host(i).links->self(), nodes_[i]->cluster()));
  }

  std::vector<std::unique_ptr<NewNode>> nodes_;
  peers::PeerList initial_;
  std::map<NodeId, std::string> members_;
};

TEST_F(ClusterDiscoveryTest, BootstrapsOneCluster) {
  for (auto& node : nodes_) node->start_discovery(initial_);
  const FormedCluster expected{derive_identity({NodeId(1), NodeId(2), NodeId(3)}), members_};
  for (auto& node : nodes_) {
    EXPECT_EQ(node->cluster(), expected);
    EXPECT_TRUE(node->result->value()->has_initial_members);
  }
}

TEST_F(ClusterDiscoveryTest, LogsMissingMember) {
  nodes_[0]->start_discovery(initial_);
  nodes_[1]->start_discovery(initial_);
  const std::string missing = host(2).address();
  EXPECT_TRUE(host(0).wait([&] {
    return !host(0).lines.empty() &&
           host(0).lines.back() == "node 1 has no cluster and is waiting for " + missing + " to respond; " +
                                       missing + ": the node is not ready yet, or its response is invalid";
  }));
  EXPECT_FALSE(nodes_[1]->result.has_value());
  nodes_[2]->start_discovery(initial_);
  EXPECT_NE(nodes_[0]->cluster(), FormedCluster());
  EXPECT_EQ(nodes_[0]->cluster(), nodes_[1]->cluster());
  EXPECT_EQ(nodes_[0]->cluster(), nodes_[2]->cluster());
}

TEST_F(ClusterDiscoveryTest, ReturnsWhenStopped) {
  nodes_[0]->start_discovery(initial_);
  nodes_[0]->stop = true;
  ASSERT_TRUE(nodes_[0]->wait());
  ASSERT_TRUE(nodes_[0]->result->ok());
  EXPECT_FALSE(nodes_[0]->result->value().has_value());
}

TEST_F(ClusterDiscoveryTest, LateMemberAdoptsExistingCluster) {
  for (auto& node : nodes_) node->start_discovery(initial_);
  for (auto& node : nodes_) ASSERT_TRUE(node->wait());
  announce_cluster(0);
  // Simulate a crash before the cluster was persisted.
  const std::uint16_t port = host(2).port;
  const FormedCluster cluster = nodes_[0]->cluster();
  nodes_[2].reset();
  nodes_[2] = std::make_unique<NewNode>(NodeId(3), port);
  nodes_[2]->start_discovery(initial_);
  EXPECT_EQ(nodes_[2]->cluster(), cluster);
}

TEST_F(ClusterDiscoveryTest, MemberThatLostItsDiskWaitsToJoin) {
  for (auto& node : nodes_) node->start_discovery(initial_);
  for (auto& node : nodes_) ASSERT_TRUE(node->wait());
  announce_cluster(0);
  const std::uint16_t port = host(2).port;
  nodes_[2].reset();
  nodes_[2] = std::make_unique<NewNode>(NodeId(33), port);
  nodes_[2]->start_discovery(initial_);
  EXPECT_TRUE(nodes_[2]->has_logged("the cluster has no leader"));
}

TEST_F(ClusterDiscoveryTest, StandbyWithAClusterPreventsABootstrap) {
  host(1).service->set_discovery_response(formed_response(NodeId(2), {{7, 3}, members_}));
  DiscoveryOptions options = nodes_[0]->options({host(0).address()});
  options.standbys = {host(1).address()};
  options.progress_interval_ms = 200;
  nodes_[0]->thread = std::thread([this, options] {
    nodes_[0]->set_result(ClusterDiscovery(options, *host(0).service).wait(nodes_[0]->stop));
  });
  ASSERT_TRUE(nodes_[0]->has_logged("restore from it"));
  nodes_[1]->start_discovery({host(0).address()});
  EXPECT_EQ(nodes_[0]->cluster().members.size(), 1u) << "the standby is empty now";
}

TEST_F(ClusterDiscoveryTest, RequestsToJoinAtLeaderOutsideItsList) {
  FormedCluster cluster{{7, 1}, {{NodeId(1), host(0).address()}, {NodeId(3), host(2).address()}}};
  const auto announce = [&] {
    host(0).service->set_discovery_response(formed_response(NodeId(1), cluster, host(2).address()));
  };
  announce();
  host(2).service->start_delivery(
      *host(2).links, {}, [](const peers::PeerService::JoinRequest& request, const auto& done) {
        done({fmt::format("{} at {} is unknown", request.node.value(), request.address), true});
      });
  nodes_[1]->start_discovery({host(0).address()});
  EXPECT_TRUE(nodes_[1]->has_logged("waiting to join cluster 7: 2 at " + host(1).address() + " is unknown"));
  EXPECT_TRUE(host(2).wait_for_lines("rejected the request of node 2"));

  cluster.members.emplace(NodeId(2), host(1).address());
  announce();
  EXPECT_EQ(nodes_[1]->cluster(), cluster);
  EXPECT_FALSE(nodes_[1]->result->value()->has_initial_members) << "it learns the members from the log";
}

TEST(QueryPeer, ReturnsNothingWithoutReadyPeer) {
  peers::PeerHost not_ready({.id = NodeId(1)});
  EXPECT_FALSE(query_peer(not_ready.address(), 1000)) << "no discovery response is set yet";
  EXPECT_THAT(query_peer("no-such-host.invalid:7401", 1000).error(), HasSubstr("cannot resolve host"));
  EXPECT_FALSE(query_peer("nonsense:port", 1000));
}

TEST(DiscoveryWire, RoundTrips) {
  const DiscoveryResponse open{.node = NodeId(~0ull),
                               .process_id = ~0ull,
                               .initial = {"a:7401", "b:7401"},
                               .view = {{"a:7401", NodeId(~0ull)}},
                               .formed = {},
                               .supported_version = 3};
  EXPECT_EQ(from_wire(to_wire(open)), open);
  const DiscoveryResponse formed{
      .node = NodeId(1),
      .process_id = 0,
      .initial = {},
      .view = {},
      .formed = FormedCluster{{0xffffffff, 0xffffff}, {{NodeId(~0ull), "a:7401"}}, 2},
      .leader = "a:7401"};
  EXPECT_EQ(from_wire(to_wire(formed)), formed);
}

TEST(DiscoveryWire, ResponseWithoutVersionsMeansVersionOne) {
  wire::peer::DiscoveryResponse message;
  message.node = 1;
  message.formed.cluster_id = 7;
  message.formed.incarnation = 3;
  message.__isset.formed = true;

  const DiscoveryResponse response = from_wire(message).value();
  EXPECT_EQ(response.supported_version, 1u);
  EXPECT_EQ(response.formed.value().version, 1u);
}

TEST(DiscoveryWire, RejectsInvalidResponses) {
  const DiscoveryResponse good{.node = NodeId(1),
                               .process_id = 1,
                               .initial = {"a:7401"},
                               .view = {{"a:7401", NodeId(1)}},
                               .formed = {}};
  ASSERT_TRUE(from_wire(to_wire(good)));
  DiscoveryResponse bad = good;
  bad.node = NodeId();
  EXPECT_FALSE(from_wire(to_wire(bad)));
  bad = good;
  bad.initial = {"A:7401"};
  EXPECT_FALSE(from_wire(to_wire(bad))) << "address is not canonical";
  bad = good;
  bad.view = {{"a:7401", NodeId()}};
  EXPECT_FALSE(from_wire(to_wire(bad)));
  bad = good;
  for (int i = 0; i < 20; ++i) bad.initial.insert("node" + std::to_string(i) + ":1");
  EXPECT_FALSE(from_wire(to_wire(bad))) << "too many members";
  bad = good;
  bad.formed = FormedCluster{{0, 1}, {}};
  EXPECT_FALSE(from_wire(to_wire(bad))) << "cluster id 0 is invalid";
}

}  // namespace
}  // namespace vow::discovery
