// Tests of the discovery state machine. schedules_test.cc covers crashes, disk loss and delays.
#include "coordinator/cluster/discovery/discovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::discovery {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

const peers::PeerList abc = {"a:7401", "b:7401", "c:7401"};
const NodeId a(0xa1);
const NodeId b(0xb1);
const NodeId c(0xc1);
const std::map<std::string, NodeId> all_seen = {{"a:7401", a}, {"b:7401", b}, {"c:7401", c}};
const std::map<NodeId, std::string> all_members = {{a, "a:7401"}, {b, "b:7401"}, {c, "c:7401"}};
const FormedCell their_cell = {identity_of({a, b, c}), all_members};

DiscoveryAnswer says(NodeId node, std::map<std::string, NodeId> seen = {},
                     const peers::PeerList& initial = abc) {
  return {.node = node, .process = node.value(), .initial = initial, .seen = std::move(seen), .formed = {}};
}
DiscoveryAnswer says_formed(NodeId node, const FormedCell& cell) {
  return {.node = node, .process = node.value(), .initial = {}, .seen = {}, .formed = cell};
}

// Returns node a after it has queried itself.
Discovery node_a() {
  Discovery discovery(a, a.value(), abc);
  discovery.heard("a:7401", discovery.answer());
  return discovery;
}

std::string waits_for(const Discovery& discovery) {
  const DiscoveryStep step = discovery.step();
  const auto* keep = std::get_if<KeepAsking>(&step);
  return keep != nullptr ? keep->waiting_for : "(nothing)";
}
std::string refusal(const Discovery& discovery) {
  const DiscoveryStep step = discovery.step();
  const auto* refuse = std::get_if<RefuseCell>(&step);
  return refuse != nullptr ? refuse->why : "(no error)";
}
std::optional<BeginCell> begins(const Discovery& discovery) {
  const DiscoveryStep step = discovery.step();
  const auto* begin = std::get_if<BeginCell>(&step);
  return begin != nullptr ? std::optional(*begin) : std::nullopt;
}

TEST(Discovery, WaitsForAllMembersToRespond) {
  Discovery discovery = node_a();
  EXPECT_EQ(waits_for(discovery), "b:7401 and c:7401 to respond");
  discovery.heard("c:7401", says(c));
  EXPECT_EQ(waits_for(discovery), "b:7401 to respond");
}

TEST(Discovery, WaitsForIdenticalViews) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b, all_seen));
  discovery.heard("c:7401", says(c, {{"a:7401", a}, {"c:7401", c}}));
  EXPECT_EQ(waits_for(discovery), "c:7401 to reach all other members");
  discovery.heard("c:7401", says(c, {{"a:7401", a}, {"b:7401", NodeId(0xb0)}, {"c:7401", c}}));
  EXPECT_EQ(waits_for(discovery), "c:7401 to reach all other members") << "its view contains a lost node";
}

TEST(Discovery, BootstrapsWhenViewsMatch) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b, all_seen));
  discovery.heard("c:7401", says(c, all_seen));
  const auto begin = begins(discovery);
  ASSERT_TRUE(begin);
  EXPECT_EQ(begin->cell, their_cell);
  EXPECT_TRUE(begin->with_first_members);
}

TEST(Discovery, AdvertisesItsView) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b));
  const std::map<std::string, NodeId> seen = {{"a:7401", a}, {"b:7401", b}};
  EXPECT_EQ(discovery.answer(), says(a, seen));
}

TEST(Discovery, ViewChangesWhenMemberLosesDisk) {
  Discovery discovery = node_a();
  discovery.heard("c:7401", says(c, all_seen));
  discovery.heard("b:7401", says(NodeId(0xb2), all_seen));
  EXPECT_EQ(waits_for(discovery), "b:7401 and c:7401 to reach all other members");
}

TEST(Discovery, IdentityIsDeterministicAndNonzero) {
  EXPECT_EQ(identity_of({a, b, c}), identity_of({c, b, a}));
  EXPECT_NE(identity_of({a, b, c}).cell, identity_of({a, b}).cell);
  for (std::uint64_t id = 1; id < 10'000; ++id) {
    const CellIdentity identity = identity_of({NodeId(id)});
    EXPECT_NE(identity.cell, 0U);
    EXPECT_GT(identity.incarnation, 0U);
    EXPECT_LT(identity.incarnation, 1U << 24);
  }
}

TEST(Discovery, SingleNodeBootstrapsImmediately) {
  const auto alone = begins(Discovery(a, 1, {"a:7401"}));
  ASSERT_TRUE(alone);
  EXPECT_EQ(alone->cell, (FormedCell{identity_of({a}), {{a, "a:7401"}}}));
  const auto without_list = begins(Discovery(a, 1, {}));
  ASSERT_TRUE(without_list);
  EXPECT_EQ(without_list->cell, (FormedCell{identity_of({a}), {{a, ""}}}));
}

TEST(Discovery, AdoptsExistingCluster) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says_formed(b, their_cell));
  const auto begin = begins(discovery);
  ASSERT_TRUE(begin);
  EXPECT_EQ(begin->cell, their_cell);
  EXPECT_TRUE(begin->with_first_members);
}

TEST(Discovery, DetectsChangedMembership) {
  Discovery discovery = node_a();
  FormedCell grown = their_cell;
  grown.members.emplace(NodeId(0xd1), "d:7401");
  discovery.heard("b:7401", says_formed(b, grown));
  const auto begin = begins(discovery);
  ASSERT_TRUE(begin);
  EXPECT_EQ(begin->cell, grown);
  EXPECT_FALSE(begin->with_first_members);
}

TEST(Discovery, RejectsClusterWithoutThisNode) {
  Discovery discovery(NodeId(0xa2), 1, abc);
  discovery.heard("a:7401", discovery.answer());
  discovery.heard("b:7401", says_formed(b, their_cell));
  EXPECT_THAT(refusal(discovery),
              AllOf(HasSubstr("b:7401 belongs to cluster"), HasSubstr("does not include this node (id 162)"),
                    HasSubstr("its data directory is new"), HasSubstr("`vow cluster remove 161 --reason TEXT`"),
                    HasSubstr("`vow cluster add 162 --peer a:7401 --client HOST:PORT")));
}

TEST(Discovery, RejectsMembersOfDifferentClusters) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says_formed(b, their_cell));
  discovery.heard("c:7401", says_formed(c, {identity_of({a, c}), {{a, "a:7401"}, {c, "c:7401"}}}));
  EXPECT_THAT(refusal(discovery),
              AllOf(HasSubstr("b:7401"), HasSubstr("c:7401"), HasSubstr("remove the members of the wrong cluster")));
}

TEST(Discovery, RejectsDifferentInitialLists) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b, {}, {"a:7401", "b:7401", "d:7401"}));
  EXPECT_THAT(refusal(discovery),
              AllOf(HasSubstr("a:7401, b:7401, c:7401 on this node"), HasSubstr("a:7401, b:7401, d:7401 on b:7401")));
}

TEST(Discovery, RejectsJoiningNodeAsInitialMember) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b, {}, {}));
  EXPECT_THAT(refusal(discovery), HasSubstr("b:7401 is waiting to join a cluster (cluster.join = true)"));
}

TEST(Discovery, RejectsDuplicateNodeId) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b));
  DiscoveryAnswer copy = says(b);
  copy.process = 77;
  discovery.heard("c:7401", copy);
  EXPECT_THAT(refusal(discovery), AllOf(HasSubstr("b:7401 and c:7401 have the same node id"),
                                        HasSubstr("data directory was copied")));

  Discovery other(a, a.value(), abc);
  DiscoveryAnswer copy_of_me = says(a);
  copy_of_me.process = 77;
  other.heard("c:7401", copy_of_me);
  EXPECT_THAT(refusal(other), HasSubstr("have the same node id"));
}

TEST(Discovery, RejectsTwoAddressesOfOneNode) {
  Discovery discovery = node_a();
  discovery.heard("b:7401", says(b));
  discovery.heard("c:7401", says(b));
  EXPECT_THAT(refusal(discovery), HasSubstr("b:7401 and c:7401 are the same node"));
}

TEST(Discovery, RejectsListWithoutThisNode) {
  Discovery discovery(NodeId(0xd1), 1, abc);
  discovery.heard("a:7401", says(a));
  discovery.heard("b:7401", says(b));
  EXPECT_EQ(waits_for(discovery), "c:7401 to respond");
  discovery.heard("c:7401", says(c));
  EXPECT_THAT(refusal(discovery), HasSubstr("no address in cluster.initial"));
}

}  // namespace
}  // namespace vow::discovery
