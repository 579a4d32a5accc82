#include "coordinator/service/delivery/load_balancer.h"

#include <map>
#include <vector>

#include <gtest/gtest.h>

#include "tests/service/delivery/test_util.h"

namespace vow::services {
namespace {

class BalancingTest : public ::testing::Test {
 protected:
  // Creates instances 1, 2, ..., each in its own process.
  void instances_with_weights(const std::vector<std::uint32_t>& weights) {
    loads.resize(weights.size());
    for (std::size_t i = 0; i < weights.size(); ++i) {
      instances.push_back({txn::SessionNumber(i + 1), weights[i], 0, 1000 + i, &loads[i]});
    }
  }
  // Counts the picks of each session, without changing any load.
  std::map<std::uint64_t, int> picks(Balancer& balancer, int count) {
    std::map<std::uint64_t, int> counts;
    for (int i = 0; i < count; ++i) ++counts[pick(balancer, static_cast<std::uint32_t>(i))];
    return counts;
  }
  std::uint64_t pick(Balancer& balancer, std::uint32_t sequence) {
    return instances[balancer.pick(instances, make_xid(sequence))].session.value();
  }
  std::unique_ptr<Balancer> make(Policy policy) { return make_balancer(policy, Random(7)); }

  std::vector<Load> loads;
  Instances instances;
};

using Counts = std::map<std::uint64_t, int>;

TEST_F(BalancingTest, RoundRobinIsEven) {
  instances_with_weights({1, 1, 1});
  const auto balancer = make(Policy::round_robin);
  EXPECT_EQ(picks(*balancer, 300), (Counts{{1, 100}, {2, 100}, {3, 100}}));
}

TEST_F(BalancingTest, RoundRobinContinuesAfterRemoval) {
  instances_with_weights({1, 1, 1});
  const auto balancer = make(Policy::round_robin);
  EXPECT_EQ(pick(*balancer, 0), 1u);
  EXPECT_EQ(pick(*balancer, 0), 2u);
  instances.erase(instances.begin() + 1);
  EXPECT_EQ(pick(*balancer, 0), 3u) << "the successor of the removed instance";
  EXPECT_EQ(pick(*balancer, 0), 1u);
  instances.pop_back();
  EXPECT_EQ(pick(*balancer, 0), 1u);
}

TEST_F(BalancingTest, WeightedIsProportional) {
  instances_with_weights({1, 3, 0});
  const auto balancer = make(Policy::weighted);
  const Counts counts = picks(*balancer, 40'000);
  EXPECT_NEAR(counts.at(1), 10'000, 500);
  EXPECT_NEAR(counts.at(2), 30'000, 500);
  EXPECT_FALSE(counts.contains(3)) << "weight 0 is never picked";
}

TEST_F(BalancingTest, AllZeroWeightsAreUniform) {
  instances_with_weights({0, 0});
  const auto balancer = make(Policy::weighted);
  EXPECT_NEAR(picks(*balancer, 10'000).at(1), 5'000, 300);
}

TEST_F(BalancingTest, RandomIsEven) {
  instances_with_weights({1, 9, 1, 1});
  const auto balancer = make(Policy::random);
  for (const auto& [session, count] : picks(*balancer, 40'000)) EXPECT_NEAR(count, 10'000, 500) << session;
}

TEST_F(BalancingTest, LeastOutstandingRotatesAmongTies) {
  instances_with_weights({1, 1, 1});
  loads[0].outstanding = 5;
  loads[1].outstanding = 2;
  loads[2].outstanding = 2;
  const auto balancer = make(Policy::least_outstanding);
  EXPECT_EQ(picks(*balancer, 100), (Counts{{2, 50}, {3, 50}}));
  loads[0].outstanding = 1;
  EXPECT_EQ(picks(*balancer, 100), (Counts{{1, 100}}));
}

TEST_F(BalancingTest, LeastLatencyAccountsForQueue) {
  instances_with_weights({1, 1});
  loads[0].latency_ms = 10;
  loads[1].latency_ms = 100;
  const auto balancer = make(Policy::least_latency);
  EXPECT_EQ(picks(*balancer, 10), (Counts{{1, 10}}));
  loads[0].outstanding = 20;
  EXPECT_EQ(picks(*balancer, 10), (Counts{{2, 10}})) << "21 times 10 ms is longer than once 100 ms";
}

TEST_F(BalancingTest, LatencyIsMovingAverage) {
  Load load;
  for (int i = 0; i < 50; ++i) load.record_latency(80);
  EXPECT_NEAR(load.latency_ms, 80, 1);
  load.record_latency(8'000);
  EXPECT_LT(load.latency_ms, 1'100) << "an outlier is smoothed";
  for (int i = 0; i < 50; ++i) load.record_latency(4);
  EXPECT_NEAR(load.latency_ms, 4, 2);
}

TEST_F(BalancingTest, ConsistentHashIsStable) {
  instances_with_weights({1, 1, 1});
  EXPECT_EQ(pick(*make(Policy::consistent_hash), 5), pick(*make(Policy::consistent_hash), 5));
}

TEST_F(BalancingTest, ConsistentHashMovesOnlyRemovedShare) {
  instances_with_weights(std::vector<std::uint32_t>(10, 1));
  const auto balancer = make(Policy::consistent_hash);
  constexpr std::uint32_t count = 10'000;
  std::vector<std::uint64_t> before;
  for (std::uint32_t i = 0; i < count; ++i) before.push_back(pick(*balancer, i));
  instances.erase(instances.begin() + 4);
  int moved = 0;
  for (std::uint32_t i = 0; i < count; ++i) {
    const bool moves = pick(*balancer, i) != before[i];
    EXPECT_EQ(moves, before[i] == 5) << "transaction " << i;
    moved += moves ? 1 : 0;
  }
  EXPECT_NEAR(moved, count / 10.0, 150);
}

TEST_F(BalancingTest, ConsistentHashIsStableAcrossSessions) {
  instances_with_weights({1, 1, 1});
  const auto balancer = make(Policy::consistent_hash);
  std::vector<std::uint64_t> before;
  for (std::uint32_t i = 0; i < 1'000; ++i) {
    before.push_back(instances[balancer->pick(instances, make_xid(i))].process_hash);
  }
  for (Instance& instance : instances) instance.session = instance.session + 10;
  for (std::uint32_t i = 0; i < 1'000; ++i) {
    EXPECT_EQ(instances[balancer->pick(instances, make_xid(i))].process_hash, before[i]);
  }
}

TEST_F(BalancingTest, ConsistentHashSplitsAmongEqualNames) {
  instances_with_weights({1, 1});
  instances[1].process_hash = instances[0].process_hash;
  const auto balancer = make(Policy::consistent_hash);
  EXPECT_NEAR(picks(*balancer, 10'000).at(1), 5'000, 300);
}

TEST(PolicyNames, AreParsed) {
  EXPECT_EQ(parse_name<Policy>("round_robin"), Policy::round_robin);
  EXPECT_EQ(parse_name<Policy>("weighted"), Policy::weighted);
  EXPECT_EQ(parse_name<Policy>("random"), Policy::random);
  EXPECT_EQ(parse_name<Policy>("least_outstanding"), Policy::least_outstanding);
  EXPECT_EQ(parse_name<Policy>("consistent_hash"), Policy::consistent_hash);
  EXPECT_EQ(parse_name<Policy>("least_latency"), Policy::least_latency);
  EXPECT_EQ(parse_name<Policy>("fastest"), std::nullopt);
}

}  // namespace
}  // namespace vow::services
