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
const std::map<std::string, NodeId> full_view = {{"a:7401", a}, {"b:7401", b}, {"c:7401", c}};
const std::map<NodeId, std::string> all_members = {{a, "a:7401"}, {b, "b:7401"}, {c, "c:7401"}};
const FormedCluster existing_cluster = {derive_identity({a, b, c}), all_members};

DiscoveryResponse response_from(NodeId node, std::map<std::string, NodeId> view = {},
                                const peers::PeerList& initial = abc) {
  return {
      .node = node, .process_id = node.value(), .initial = initial, .view = std::move(view), .formed = {}};
}
DiscoveryResponse formed_response_from(NodeId node, const FormedCluster& cluster) {
  return {.node = node, .process_id = node.value(), .initial = {}, .view = {}, .formed = cluster};
}

// Returns node a after it has queried itself.
Discovery node_a() {
  Discovery discovery(a, a.value(), abc);
  discovery.on_response("a:7401", discovery.response());
  return discovery;
}

std::string blocked_on_text(const Discovery& discovery) {
  const DiscoveryStep step = discovery.step();
  const auto* polling = std::get_if<KeepPolling>(&step);
  return polling != nullptr ? polling->blocked_on : "(nothing)";
}
std::string abort_reason(const Discovery& discovery) {
  const DiscoveryStep step = discovery.step();
  const auto* abort_step = std::get_if<AbortDiscovery>(&step);
  return abort_step != nullptr ? abort_step->reason : "(no error)";
}
std::optional<InitCluster> init_step(const Discovery& discovery) {
  const DiscoveryStep step = discovery.step();
  const auto* begin = std::get_if<InitCluster>(&step);
  return begin != nullptr ? std::optional(*begin) : std::nullopt;
}

TEST(Discovery, WaitsForAllMembersToRespond) {
  Discovery discovery = node_a();
  EXPECT_EQ(blocked_on_text(discovery), "b:7401 and c:7401 to respond");
  discovery.on_response("c:7401", response_from(c));
  EXPECT_EQ(blocked_on_text(discovery), "b:7401 to respond");
}

TEST(Discovery, WaitsForIdenticalViews) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b, full_view));
  discovery.on_response("c:7401", response_from(c, {{"a:7401", a}, {"c:7401", c}}));
  EXPECT_EQ(blocked_on_text(discovery), "c:7401 to reach all other members");
  discovery.on_response("c:7401", response_from(c, {{"a:7401", a}, {"b:7401", NodeId(0xb0)}, {"c:7401", c}}));
  EXPECT_EQ(blocked_on_text(discovery), "c:7401 to reach all other members")
      << "its view contains a lost node";
}

TEST(Discovery, BootstrapsWhenViewsMatch) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b, full_view));
  discovery.on_response("c:7401", response_from(c, full_view));
  const auto begin = init_step(discovery);
  ASSERT_TRUE(begin);
  EXPECT_EQ(begin->cluster, existing_cluster);
  EXPECT_TRUE(begin->has_initial_members);
}

TEST(Discovery, AdvertisesItsView) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b));
  const std::map<std::string, NodeId> view = {{"a:7401", a}, {"b:7401", b}};
  EXPECT_EQ(discovery.response(), response_from(a, view));
}

TEST(Discovery, ViewChangesWhenMemberLosesDisk) {
  Discovery discovery = node_a();
  discovery.on_response("c:7401", response_from(c, full_view));
  discovery.on_response("b:7401", response_from(NodeId(0xb2), full_view));
  EXPECT_EQ(blocked_on_text(discovery), "b:7401 and c:7401 to reach all other members");
}

TEST(Discovery, IdentityIsDeterministicAndNonzero) {
  EXPECT_EQ(derive_identity({a, b, c}), derive_identity({c, b, a}));
  EXPECT_NE(derive_identity({a, b, c}).cluster_id, derive_identity({a, b}).cluster_id);
  for (std::uint64_t id = 1; id < 10'000; ++id) {
    const ClusterIdentity identity = derive_identity({NodeId(id)});
    EXPECT_NE(identity.cluster_id, 0U);
    EXPECT_GT(identity.incarnation, 0U);
    EXPECT_LT(identity.incarnation, 1U << 24);
  }
}

TEST(Discovery, SingleNodeBootstrapsImmediately) {
  const auto alone = init_step(Discovery(a, 1, {"a:7401"}));
  ASSERT_TRUE(alone);
  EXPECT_EQ(alone->cluster, (FormedCluster{derive_identity({a}), {{a, "a:7401"}}}));
  const auto without_list = init_step(Discovery(a, 1, {}));
  ASSERT_TRUE(without_list);
  EXPECT_EQ(without_list->cluster, (FormedCluster{derive_identity({a}), {{a, ""}}}));
}

TEST(Discovery, BootstrapsTheHighestVersionThatAllMembersSupport) {
  const auto version_with = [](std::uint32_t version_of_c) {
    Discovery discovery(a, a.value(), abc, BootstrapMode::automatic, /*supported_version=*/3);
    discovery.on_response("a:7401", discovery.response());

    DiscoveryResponse from_b = response_from(b, full_view);
    from_b.supported_version = 4;
    discovery.on_response("b:7401", from_b);
    DiscoveryResponse from_c = response_from(c, full_view);
    from_c.supported_version = version_of_c;
    discovery.on_response("c:7401", from_c);
    return init_step(discovery).value().cluster.version;
  };
  EXPECT_EQ(version_with(1), 1u);
  EXPECT_EQ(version_with(4), 3u);

  const Discovery alone(a, 1, {"a:7401"}, BootstrapMode::automatic, /*supported_version=*/3);
  EXPECT_EQ(init_step(alone).value().cluster.version, 3u);
}

TEST(Discovery, AdoptsTheVersionOfAnExistingCluster) {
  Discovery discovery(a, a.value(), abc, BootstrapMode::automatic, /*supported_version=*/3);
  FormedCluster older = existing_cluster;
  older.version = 2;
  discovery.on_response("b:7401", formed_response_from(b, older));
  EXPECT_EQ(init_step(discovery).value().cluster.version, 2u);
}

TEST(Discovery, AdoptsExistingCluster) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", formed_response_from(b, existing_cluster));
  const auto begin = init_step(discovery);
  ASSERT_TRUE(begin);
  EXPECT_EQ(begin->cluster, existing_cluster);
  EXPECT_TRUE(begin->has_initial_members);
}

TEST(Discovery, DetectsChangedMembership) {
  Discovery discovery = node_a();
  FormedCluster grown = existing_cluster;
  grown.members.emplace(NodeId(0xd1), "d:7401");
  discovery.on_response("b:7401", formed_response_from(b, grown));
  const auto begin = init_step(discovery);
  ASSERT_TRUE(begin);
  EXPECT_EQ(begin->cluster, grown);
  EXPECT_FALSE(begin->has_initial_members);
}

TEST(Discovery, RequestsToJoinClusterUntilItsAddressIsReplicated) {
  const NodeId replacement(0xa2);
  Discovery discovery(replacement, 1, abc);
  FormedCluster cluster = existing_cluster;
  discovery.on_response("b:7401", formed_response_from(b, cluster));
  EXPECT_TRUE(std::holds_alternative<RequestJoin>(discovery.step()));
  cluster.members[replacement] = "";
  discovery.on_response("b:7401", formed_response_from(b, cluster));
  EXPECT_TRUE(std::holds_alternative<RequestJoin>(discovery.step()));
  cluster.members[replacement] = "a:7401";
  discovery.on_response("b:7401", formed_response_from(b, cluster));
  EXPECT_TRUE(init_step(discovery));
}

TEST(Discovery, ManualBootstrapNeedsApprovalWhileAllMembersAreEmpty) {
  Discovery discovery(a, a.value(), abc, BootstrapMode::manual);
  discovery.on_response("a:7401", discovery.response());
  discovery.on_response("b:7401", response_from(b, full_view));
  EXPECT_FALSE(discovery.approve());
  discovery.on_response("c:7401", formed_response_from(NodeId(0xc0), {{7, 1}, {{NodeId(0xc0), "c:7401"}}}));
  EXPECT_FALSE(discovery.approve());
  discovery.on_response("c:7401", response_from(c, full_view));
  EXPECT_THAT(blocked_on_text(discovery), HasSubstr("vow cluster init")) << "earlier approvals have lapsed";
  EXPECT_TRUE(discovery.approve());
  EXPECT_TRUE(init_step(discovery));
  EXPECT_FALSE(init_step(Discovery(a, 1, {"a:7401"}, BootstrapMode::manual)));
}

TEST(Discovery, NodeOutsideItsListNeverBootstraps) {
  Discovery discovery(b, 1, {"a:7401"}, BootstrapMode::never);
  EXPECT_FALSE(discovery.approve());
  EXPECT_TRUE(discovery.response().initial.empty());
}

TEST(Discovery, RejectsMembersOfDifferentClusters) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", formed_response_from(b, existing_cluster));
  discovery.on_response("c:7401",
                        formed_response_from(c, {derive_identity({a, c}), {{a, "a:7401"}, {c, "c:7401"}}}));
  EXPECT_THAT(abort_reason(discovery), AllOf(HasSubstr("b:7401"), HasSubstr("c:7401"),
                                             HasSubstr("remove the members of the wrong cluster")));
}

TEST(Discovery, RejectsDifferentInitialLists) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b, {}, {"a:7401", "b:7401", "d:7401"}));
  EXPECT_EQ(blocked_on_text(discovery), "c:7401 to respond")
      << "c may belong to a cluster that is being scaled";
  discovery.on_response("c:7401", response_from(c));
  EXPECT_THAT(abort_reason(discovery),
              AllOf(HasSubstr("a:7401, b:7401, c:7401 on this node"), HasSubstr("VOW-1001"),
                    HasSubstr("a:7401, b:7401, d:7401 on b:7401")));
}

TEST(Discovery, RejectsJoiningNodeAsInitialMember) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b, {}, {}));
  EXPECT_THAT(abort_reason(discovery), HasSubstr("b:7401 cannot bootstrap a cluster"));
}

TEST(Discovery, RejectsDuplicateNodeId) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b));
  DiscoveryResponse copy = response_from(b);
  copy.process_id = 77;
  discovery.on_response("c:7401", copy);
  EXPECT_THAT(abort_reason(discovery), AllOf(HasSubstr("b:7401 and c:7401 have the same node id"),
                                             HasSubstr("data directory was copied")));

  Discovery other(a, a.value(), abc);
  DiscoveryResponse copy_of_self = response_from(a);
  copy_of_self.process_id = 77;
  other.on_response("c:7401", copy_of_self);
  EXPECT_THAT(abort_reason(other), HasSubstr("have the same node id"));
}

TEST(Discovery, RejectsTwoAddressesOfOneNode) {
  Discovery discovery = node_a();
  discovery.on_response("b:7401", response_from(b));
  discovery.on_response("c:7401", response_from(b));
  EXPECT_THAT(abort_reason(discovery), HasSubstr("b:7401 and c:7401 are the same node"));
}

TEST(Discovery, RejectsListWithoutThisNode) {
  Discovery discovery(NodeId(0xd1), 1, abc);
  discovery.on_response("a:7401", response_from(a));
  discovery.on_response("b:7401", response_from(b));
  EXPECT_EQ(blocked_on_text(discovery), "c:7401 to respond");
  discovery.on_response("c:7401", response_from(c));
  EXPECT_THAT(abort_reason(discovery), HasSubstr("no address in cluster.initial"));
}

}  // namespace
}  // namespace vow::discovery
