// Three real nodes, each behind a proxy that can go silent. No call times out during a test, so only the detection
// of a new leader can complete a call to a silent node.
#include <array>
#include <atomic>
#include <deque>
#include <future>
#include <optional>

#include <gtest/gtest.h>

#include "coordinator/node/node.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/support/eventually.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/tcp_proxy.h"
#include "tests/support/temporary_directory.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t failover_nodes = 3;

class Failover : public ::testing::Test {
 protected:
  Failover() {
    for (std::size_t node = 0; node < failover_nodes; ++node) {
      const auto stall_policy = [this, node](std::uint16_t) -> std::function<bool()> {
        return [this, node, is_counted = false]() mutable {
          if (stalled_node_ != node) return false;
          if (!std::exchange(is_counted, true)) ++stalled_connections_;
          return true;
        };
      };
      proxies_.emplace_back(route_to(node), stall_policy);
    }
    cluster_.emplace(failover_nodes, directory_.path(), [this](server::ServeConfig& config) {
      const auto node = static_cast<std::size_t>(config.node.data.back() - '0');
      ports_[node] = config.client.listen.port;
      config.client.advertise.port = proxies_[node].port();
      config.raft.election_ticks = 20;  // avoids elections on a busy machine
    });
    const server::NodeProcess* const leader = &cluster_->leader();
    while (&cluster_->node(leader_) != leader) ++leader_;
  }

  testing::TcpProxy::Router route_to(std::size_t node) {
    return [this, node](int) { return testing::TcpProxy::Route{.port = ports_[node]}; };
  }
  static std::string address_of(const testing::TcpProxy& proxy) {
    return "127.0.0.1:" + std::to_string(proxy.port());
  }
  [[nodiscard]] std::size_t follower(std::size_t nth) const { return (leader_ + nth) % failover_nodes; }
  client_options options(const std::vector<std::size_t>& nodes) {
    client_options result;
    for (const std::size_t node : nodes) result.endpoints.push_back(address_of(proxies_[node]));
    result.call_timeout = 60s;
    result.coordinator_timeout = 60s;
    result.lease_ttl = 10min;
    result.log = [this](log_level, std::string_view line) {
      if (line.starts_with("session ")) ++sessions_;
    };
    return result;
  }
  client_options options() { return options({leader_, follower(1), follower(2)}); }

  void transfer_leadership(std::size_t node) {
    std::promise<NodeId> id;
    ASSERT_TRUE(cluster_->node(node).loop().post(
        [&](services::Coordinator& coordinator) { id.set_value(coordinator.node().self()); }));
    const NodeId target = id.get_future().get();
    const auto has_moved = [&] {
      if (&cluster_->leader() == &cluster_->node(node)) return true;
      (void)cluster_->node(leader_).loop().post([target](services::Coordinator& coordinator) {
        if (coordinator.is_leader()) (void)coordinator.admin().transfer_leadership(target);
      });
      return false;
    };
    ASSERT_TRUE(eventually(has_moved, 100ms));
  }
  template <class T>
  static bool completes(const std::future<T>& call) {
    return call.wait_for(15s) == std::future_status::ready;
  }

  std::array<std::atomic<std::uint16_t>, failover_nodes> ports_{};
  std::atomic<std::size_t> stalled_node_{failover_nodes};
  std::atomic<int> stalled_connections_{0};
  std::atomic<int> sessions_{0};  // opened by all clients
  std::deque<testing::TcpProxy> proxies_;
  testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  std::optional<testing::InProcessCluster> cluster_;
  std::size_t leader_ = 0;  // the first one
};

TEST_F(Failover, IdleAndWaitingClientsLeaveASilentLeader) {
  client idle(options()), waiting(options());
  ASSERT_TRUE(eventually([&] { return sessions_ == 2; }));
  stalled_node_ = leader_;
  ASSERT_TRUE(eventually([&] { return stalled_connections_ >= 2; }));
  const auto call = std::async(std::launch::async, [&] { (void)waiting.lock("job"); });
  cluster_->stop(leader_);
  EXPECT_TRUE(completes(call));
  EXPECT_TRUE(eventually([&] { return sessions_ >= 4; }, 1ms, 15s));
}

TEST_F(Failover, CommitThatReachedTheSilentLeaderIsReportedAsCommitted) {
  FakeStore stock_store(FakeStore::Ages::actual), order_store(FakeStore::Ages::actual);
  client app(options());
  FakeResource stock(app, "stock-db", stock_store), orders(app, "orders-db", order_store);
  const auto move = [&](const retry& policy) {
    app.run("move", {.retry = policy}, [&](tx& txn) {
      stock.enlist(txn).add("item", -1);
      orders.enlist(txn).add("item", 1);
    });
  };
  // Adding the resources reopens the session, which must not coincide with the fault.
  for (int i = 0; i < 20; ++i) move(retry::exponential(20));
  ASSERT_TRUE(eventually([&] { return cluster_->stats().unfinished == 0; }));

  proxies_[leader_].drop_responses();
  auto commit = std::async(std::launch::async, [&] { move(retry::never()); });
  EXPECT_TRUE(eventually([&] { return cluster_->stats().unfinished == 1; }));
  transfer_leadership(follower(1));
  EXPECT_TRUE(completes(commit));
  EXPECT_NO_THROW(commit.get());
  EXPECT_TRUE(eventually([&] { return stock_store.prepared() + order_store.prepared() == 0; }));
  EXPECT_EQ(stock_store.stock("item"), -21);
  EXPECT_EQ(order_store.stock("item"), 21);
}

TEST_F(Failover, FindsANewLeaderThatIsNotAnEndpoint) {
  const client app(options({leader_, follower(1)}));
  ASSERT_TRUE(eventually([&] { return sessions_ == 1; }));
  proxies_[leader_].drop_responses();
  transfer_leadership(follower(2));
  EXPECT_TRUE(eventually([&] { return sessions_ == 2; }, 1ms, 15s));
}

TEST_F(Failover, DiscoverySkipsASilentEndpoint) {
  proxies_[follower(1)].drop_responses();
  const client app(options({follower(1), follower(2), leader_}));
  EXPECT_TRUE(eventually([&] { return sessions_ == 1; }, 1ms, 15s));
}

TEST_F(Failover, LeavesAHostNameThatAlsoLeadsToASilentNode) {
  // Attempts to open a session reach a silent node, and the searches between them reach the leader.
  const testing::TcpProxy shared_name([this](int index) {
    if (index % 2 == 1) return testing::TcpProxy::Route{.port = ports_[leader_]};
    return testing::TcpProxy::Route{.port = ports_[follower(1)], .response_bytes = 0, .hang = true};
  });
  client_options settings = options();
  settings.endpoints = {"localhost:" + std::to_string(shared_name.port())};
  const client app(settings);
  EXPECT_TRUE(eventually([&] { return sessions_ == 1; }, 1ms, 15s));
}

TEST_F(Failover, SlowLeaderKeepsItsSession) {
  // Through this second address, the leader itself responds to the search. Each search needs a new connection.
  testing::TcpProxy alias(route_to(leader_));
  client_options settings = options();
  settings.endpoints.push_back(address_of(alias));
  client app(settings);
  ASSERT_TRUE(eventually([&] { return sessions_ == 1; }));
  stalled_node_ = leader_;
  ASSERT_TRUE(eventually([&] { return stalled_connections_ >= 1; }));
  const auto call = std::async(std::launch::async, [&] { (void)app.lock("job"); });
  for (int searches = 1; searches <= 3; ++searches) {
    EXPECT_TRUE(eventually([&] { return alias.responses() >= searches; }));
    alias.disconnect_all();
  }
  stalled_node_ = failover_nodes;
  EXPECT_TRUE(completes(call));
  EXPECT_EQ(sessions_, 1);
}

}  // namespace
}  // namespace vow::sdk
