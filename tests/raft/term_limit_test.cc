// Tests that forged messages cannot use up the terms, and that a cluster recovers from such an attack.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {
namespace {

constexpr NodeId n1{1}, n2{2}, n3{3}, attacker{9};
constexpr std::uint64_t unthrottled = max_unthrottled_term.value();

// Three nodes with instant disks and an instant network.
class TermLimit : public testing::Test {
 protected:
  TermLimit() {
    for (const NodeId id : {n1, n2, n3}) start(id, 0);
  }
  void start(NodeId id, std::uint64_t term, const std::set<NodeId>& voters = {n1, n2, n3}) {
    RecoveredState restored;
    restored.hard_state.term = Term(term);
    restored.configuration.voters = voters;
    nodes_.erase(id);
    nodes_.try_emplace(id, Options{.self = id}, restored, Random(id.value()));
  }
  std::uint64_t term(NodeId id) const { return nodes_.at(id).term().value(); }

  // Raises the term as far as the node permits, by large jumps and by elections.
  void attack(NodeId target, NodeId from) {
    Raft& raft = nodes_.at(target);
    for (std::uint64_t jump = limits::max_term; jump > 0; jump /= 2) {
      raft.step({from, target, Term(term(target) + jump), Heartbeat{}});
      raft.step({from, target, raft.term(), TimeoutNow{}});
    }
  }
  void tick(std::uint64_t times = 1) {
    for (; times > 0; --times) {
      for (auto& [id, raft] : nodes_) raft.tick();
      while (deliver()) {
      }
    }
  }
  // Returns the number of nodes that have committed the last entry of the newest leader.
  std::size_t working_nodes() const {
    std::ptrdiff_t most = 0;
    for (const auto& [id, raft] : nodes_) {
      if (!raft.status().ready) continue;
      most = std::max(most, std::ranges::count_if(nodes_, [&leader = raft](const auto& other) {
                        return other.second.term() == leader.term() &&
                               other.second.commit() == leader.log().last().index;
                      }));
    }
    return static_cast<std::size_t>(most);
  }

  std::map<NodeId, Raft> nodes_;

 private:
  bool deliver() {
    bool has_output = false;
    for (auto& [id, raft] : nodes_) {
      Output output = raft.take_output();
      has_output = has_output || !output.empty();
      if (output.persist) {
        raft.persisted(output.persist->seq);
        output.send.insert(output.send.end(), output.persist->send_after.begin(),
                           output.persist->send_after.end());
      }
      for (const Message& message : output.send) {
        if (nodes_.contains(message.to)) nodes_.at(message.to).step(message);
      }
      raft.check_invariants();
    }
    return has_output;
  }
};

TEST_F(TermLimit, GrowsByOneTermPerTickUnderAttack) {
  start(n3, 0, {});  // knows no members
  for (std::uint64_t ticks = 0; ticks < 300; ++ticks) {
    attack(n1, attacker);
    attack(n2, n1);
    attack(n3, attacker);
    for (const NodeId id : {n1, n2, n3}) ASSERT_LE(term(id), unthrottled + ticks) << "node " << id.value();
    tick();
  }
  EXPECT_GE(term(n2), unthrottled + 299) << "the attack is as fast as the limit permits";
}

TEST_F(TermLimit, RestartsGainNothing) {
  for (int restarts = 0; restarts < 10; ++restarts) {
    start(n1, unthrottled + 7);
    attack(n1, n2);
    ASSERT_EQ(term(n1), unthrottled + 7);
  }
}

TEST_F(TermLimit, LongUptimeGainsLittle) {
  tick(5'000);
  attack(n1, n2);
  EXPECT_EQ(term(n1), unthrottled + 200);
}

TEST_F(TermLimit, NonMembersAndVoteRequestsCannotDeposeLeader) {
  tick(300);
  const std::uint64_t before = term(n1);
  const Term high(2 * unthrottled);
  for (auto& [id, raft] : nodes_) {
    attack(id, attacker);
    const NodeId member = id == n1 ? n2 : n1;
    raft.step({attacker, id, high, PreVoteRequest{high.next(), {}}});
    raft.step({member, id, high, PreVoteReply{high.next(), true}});
    raft.step({member, id, high, VoteRequest{}});
    EXPECT_EQ(term(id), before);
  }
}

TEST_F(TermLimit, NewNodeReachesOrdinaryTermImmediately) {
  start(n3, 0, {});
  EXPECT_EQ(nodes_.at(n3).step({n1, n3, max_unthrottled_term, Heartbeat{}}), std::nullopt);
  EXPECT_EQ(term(n3), unthrottled);
}

TEST_F(TermLimit, OfflineMemberCatchesUpWithoutDisturbingLeader) {
  start(n1, unthrottled + 3'000);
  start(n2, unthrottled + 3'000);
  tick(3'100);
  EXPECT_EQ(working_nodes(), 3u);
  EXPECT_LE(term(n1), unthrottled + 3'002);
}

TEST_F(TermLimit, RecoversFromDifferentTermsOnAllNodes) {
  start(n1, unthrottled + 3'000);
  start(n2, unthrottled + 1'500);
  tick(4'000);
  EXPECT_EQ(working_nodes(), 3u);
}

TEST_F(TermLimit, MajorityWorksWhileApproachingHighTerm) {
  start(n1, unthrottled + 3'000);
  int working_ticks = 0;
  for (int ticks = 0; ticks < 3'000; ++ticks) {
    tick();
    working_ticks += working_nodes() >= 2 ? 1 : 0;
  }
  EXPECT_GT(working_ticks, 2'000);
  tick(1'000);
  EXPECT_EQ(working_nodes(), 3u);
}

}  // namespace
}  // namespace vow::raft
