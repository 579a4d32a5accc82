#include "tests/sim/network.h"

#include <algorithm>
#include <memory>
#include <vector>

#include <gmock/gmock.h>

namespace vow::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr NodeId one{1}, two{2}, three{3};

Options fault_free() {
  Options options;
  options.network.min_latency = 10;
  options.network.latency_spread = 5;
  return options;
}

// Three nodes that record the messages they receive.
class NetworkTest : public ::testing::Test {
 protected:
  struct Delivery {
    Time time;
    NodeId from, to;
    Term term;
    bool operator==(const Delivery&) const = default;
  };

  void set_up(const Options& options, std::uint64_t seed = 1) {
    deliveries_.clear();
    network_.reset();
    world_ = std::make_unique<World>(options, nullptr);
    network_ = std::make_unique<Network>(*world_, Random(seed));
    for (const NodeId node : {one, two, three}) attach(node);
  }
  void attach(NodeId node) {
    network_->attach(node, [this](const node::PeerMessage& message) {
      const auto& m = std::get<raft::Message>(message);
      deliveries_.push_back({world_->clock.now(), m.from, m.to, m.term});
    });
  }
  void send(NodeId from, NodeId to, std::uint64_t term = 0) {
    network_->send(raft::Message{from, to, Term(term), raft::TimeoutNow{}});
  }
  // Sends a message between every pair of nodes, and returns the (sender, receiver) pairs that were
  // delivered.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> reachable_pairs() {
    deliveries_.clear();
    for (const NodeId from : {one, two, three})
      for (const NodeId to : {one, two, three})
        if (from != to) send(from, to);
    world_->clock.run_until(world_->clock.now() + minute_);
    std::vector<std::pair<std::uint64_t, std::uint64_t>> pairs;
    for (const Delivery& delivery : deliveries_)
      pairs.emplace_back(delivery.from.value(), delivery.to.value());
    std::sort(pairs.begin(), pairs.end());
    return pairs;
  }

  static constexpr Time minute_ = 60 * second;
  std::unique_ptr<World> world_;
  std::unique_ptr<Network> network_;
  std::vector<Delivery> deliveries_;
};

TEST_F(NetworkTest, DeliversOnceWithinLatency) {
  set_up(fault_free());
  for (std::uint64_t i = 0; i < 200; ++i) send(one, two, i);
  world_->clock.run_until(minute_);
  ASSERT_EQ(deliveries_.size(), 200u);
  for (const Delivery& delivery : deliveries_) {
    EXPECT_GE(delivery.time, 10u);
    EXPECT_LE(delivery.time, 15u);
  }
}

TEST_F(NetworkTest, IsDeterministic) {
  Options options = fault_free();
  options.network.loss = options.network.duplication = options.network.late = 0.2;
  options.network.max_late = second;
  const auto run = [&](std::uint64_t seed) {
    set_up(options, seed);
    for (std::uint64_t i = 0; i < 100; ++i) send(one, two, i);
    world_->clock.run_until(minute_);
    return std::pair(deliveries_, world_->trace.hash());
  };
  const auto first = run(7), repeated = run(7), other = run(8);
  EXPECT_EQ(first, repeated);
  EXPECT_NE(first.second, other.second);
}

TEST_F(NetworkTest, InjectsFaultsAtConfiguredRates) {
  Options options = fault_free();
  options.network.loss = 0.5;
  set_up(options);
  for (std::uint64_t i = 0; i < 1'000; ++i) send(one, two, i);
  world_->clock.run_until(minute_);
  EXPECT_GT(deliveries_.size(), 400u);
  EXPECT_LT(deliveries_.size(), 600u);

  options = fault_free();
  options.network.duplication = 0.5;
  set_up(options);
  for (std::uint64_t i = 0; i < 1'000; ++i) send(one, two, i);
  world_->clock.run_until(minute_);
  EXPECT_GT(deliveries_.size(), 1'400u);
  EXPECT_LT(deliveries_.size(), 1'600u);

  options = fault_free();
  options.network.late = 0.5;
  options.network.max_late = 5 * second;
  set_up(options);
  for (std::uint64_t i = 0; i < 1'000; ++i) send(one, two, i);
  world_->clock.run_until(minute_);
  EXPECT_GT(world_->sometimes.count(Rare::message_very_late), 100u);
  EXPECT_GT(world_->sometimes.count(Rare::message_overtaken), 100u);
}

TEST_F(NetworkTest, SymmetricPartitionBlocksBothDirections) {
  set_up(fault_free());
  const auto cut = network_->add_partition({{one}, {}, true, true});
  EXPECT_THAT(reachable_pairs(), ElementsAre(std::pair(2, 3), std::pair(3, 2)));
  network_->heal(cut);
  EXPECT_EQ(reachable_pairs().size(), 6u);
}

TEST_F(NetworkTest, OutboundPartitionAllowsInbound) {
  set_up(fault_free());
  network_->add_partition({{one}, {}, true, false});
  EXPECT_THAT(reachable_pairs(),
              ElementsAre(std::pair(2, 1), std::pair(2, 3), std::pair(3, 1), std::pair(3, 2)));
}

TEST_F(NetworkTest, InboundPartitionAllowsOutbound) {
  set_up(fault_free());
  network_->add_partition({{one}, {}, false, true});
  EXPECT_THAT(reachable_pairs(),
              ElementsAre(std::pair(1, 2), std::pair(1, 3), std::pair(2, 3), std::pair(3, 2)));
}

TEST_F(NetworkTest, PartialPartitionAffectsOnePair) {
  set_up(fault_free());
  network_->add_partition({{one}, {two}, true, true});
  EXPECT_THAT(reachable_pairs(),
              ElementsAre(std::pair(1, 3), std::pair(2, 3), std::pair(3, 1), std::pair(3, 2)));
}

TEST_F(NetworkTest, PartitionDropsMessagesInFlight) {
  set_up(fault_free());
  send(one, two);
  network_->add_partition({{two}, {}, true, true});
  world_->clock.run_until(minute_);
  EXPECT_THAT(deliveries_, IsEmpty());
}

TEST_F(NetworkTest, DeliveryNeedsReceiverButNotSender) {
  set_up(fault_free());
  send(one, two);
  send(one, three);
  network_->detach(one);
  network_->detach(three);
  world_->clock.run_until(second);
  attach(three);
  world_->clock.run_until(minute_);
  ASSERT_EQ(deliveries_.size(), 1u);
  EXPECT_EQ(deliveries_[0].to, two);
  EXPECT_EQ(world_->sometimes.count(Rare::message_outlived_sender), 1u);
}

TEST_F(NetworkTest, HealAllEndsFaults) {
  Options options = fault_free();
  options.network.loss = 0.5;
  set_up(options);
  network_->add_partition({{one}, {}, true, true});
  network_->heal_all();
  for (int i = 0; i < 50; ++i) EXPECT_EQ(reachable_pairs().size(), 6u);
}

}  // namespace
}  // namespace vow::sim
