// The rules of declared membership, and the service that applies them.
#include "coordinator/service/membership/plan.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

using MemberHealth = MemberState::Health;

MemberState voter_at(std::uint64_t node, std::string address, MemberHealth health = MemberHealth::healthy) {
  return {NodeId(node), std::move(address), true, health, node == 1};
}
MemberState learner_at(std::uint64_t node, std::string address, MemberHealth health = MemberHealth::healthy) {
  return {NodeId(node), std::move(address), false, health};
}

// Returns the configuration after the most urgent change. Node 1 is the leader.
std::string planned(const machine::DeclareMembers& declared, const std::vector<MemberState>& members) {
  const std::vector<MembershipChange> changes = plan_changes(declared, members);
  if (changes.empty()) return "none";
  return raft::describe(raft::Configuration{changes[0].target.voters, {}, changes[0].target.learners});
}

TEST(MembershipPlan, PromotesOnlyDeclaredVotersThatHaveCaughtUp) {
  EXPECT_EQ(planned({{"a", "b"}}, {voter_at(1, "a"), learner_at(2, "b", MemberHealth::behind)}), "none");
  EXPECT_EQ(planned({{"a", "b"}}, {voter_at(1, "a"), learner_at(2, "b")}), "1 2");
  EXPECT_EQ(planned({{"a"}, {"b"}}, {voter_at(1, "a"), learner_at(2, "b")}), "none");
  EXPECT_EQ(planned({{"a"}}, {voter_at(1, "a"), learner_at(2, "b")}), "1");
}

TEST(MembershipPlan, ReplacesVoterInOneChangeOnlyWhenItIsSilentAndItsSuccessorIsReady) {
  const auto with = [](MemberHealth old, MemberHealth successor) {
    return planned({{"a", "b", "c"}}, {voter_at(1, "a"), voter_at(2, "b"), voter_at(3, "c", old),
                                       learner_at(4, "c", successor)});
  };
  EXPECT_EQ(with(MemberHealth::unreachable, MemberHealth::healthy), "none");
  EXPECT_EQ(with(MemberHealth::silent, MemberHealth::behind), "none");
  EXPECT_EQ(with(MemberHealth::silent, MemberHealth::healthy), "1 2 4");
  EXPECT_EQ(with(MemberHealth::healthy, MemberHealth::unreachable), "1 2 3") << "the voter has returned";
  EXPECT_EQ(planned({{"a"}, {"b"}},
                    {voter_at(1, "a"), learner_at(2, "b", MemberHealth::silent), learner_at(3, "b")}),
            "1, learners 3");
  EXPECT_EQ(planned({{"a"}, {"b"}}, {voter_at(1, "a"), learner_at(2, "b"), learner_at(3, "b")}),
            "1, learners 2");
}

TEST(MembershipPlan, SilenceAloneRemovesNoMember) {
  EXPECT_EQ(planned({{"a", "b", "c"}, {"d"}},
                    {voter_at(1, "a"), voter_at(2, "b"), voter_at(3, "c", MemberHealth::silent),
                     learner_at(4, "d", MemberHealth::silent)}),
            "none");
}

TEST(MembershipPlan, RemovesADeadVoterWhoseAddressAnotherVoterHasTaken) {
  const auto with = [](MemberHealth health) {
    return planned({{"a", "b", "c"}},
                   {voter_at(1, "a"), voter_at(2, "b"), voter_at(3, "b", health), voter_at(4, "c")});
  };
  EXPECT_EQ(with(MemberHealth::unreachable), "none");
  EXPECT_EQ(with(MemberHealth::silent), "1 2 4");
}

TEST(MembershipPlan, AbandonedLearnersDoNotBlockAnAdmission) {
  std::vector members{voter_at(1, "a")};
  while (members.size() < limits::max_members)
    members.push_back(learner_at(members.size() + 1, "b", MemberHealth::unreachable));
  const auto change = plan_admission({{{"a", "b"}}}, members, {NodeId(99), "b", true});
  ASSERT_TRUE(change.ok());
  EXPECT_EQ(change->target.learners.size(), limits::max_members - 1);
}

TEST(MembershipPlan, RemovesVotersOnlyWithHealthyMajorities) {
  const std::vector three{voter_at(1, "a"), voter_at(2, "b"), voter_at(3, "c")};
  EXPECT_EQ(planned({{"a", "b", "d"}}, three), "1 2");
  EXPECT_EQ(planned({{"c"}}, three), "1 3") << "the leader leaves last";
  EXPECT_EQ(planned({{"a", "b"}, {"c"}}, three), "1 2, learners 3");
  EXPECT_EQ(planned({{"a", "typo-b", "typo-c"}}, three), "none");
  EXPECT_EQ(planned({{"a", "b"}},
                    {voter_at(1, "a"), voter_at(2, "b", MemberHealth::unreachable), voter_at(3, "c")}),
            "none");
  const std::vector one_down{voter_at(1, "a"), voter_at(2, "b"), voter_at(3, "c", MemberHealth::silent)};
  EXPECT_THAT(plan_changes({{"a"}}, one_down), ::testing::SizeIs(1)) << "removing b would lose the quorum";
  EXPECT_EQ(planned({{"a"}}, one_down), "1 2");
}

TEST(MembershipPlan, AdmitsOnlyVerifiedNodesAtVacantDeclaredAddresses) {
  const machine::Roster roster{{{"a", "b"}, {"s"}}, {NodeId(9)}};
  const std::vector members{voter_at(1, "a"), voter_at(2, "b", MemberHealth::unreachable)};
  const auto error_of = [&](const JoinRequest& request) {
    const auto change = plan_admission(roster, members, request);
    return change ? "" : change.error().message;
  };
  using ::testing::HasSubstr;
  EXPECT_EQ(error_of({NodeId(3), "b", true}), "");
  EXPECT_EQ(error_of({NodeId(3), "s", true}), "");
  EXPECT_THAT(error_of({NodeId(3), "a", true}), HasSubstr("still responds"));
  EXPECT_THAT(error_of({NodeId(3), "x", true}), HasSubstr("not a declared member"));
  EXPECT_THAT(error_of({NodeId(3), "s", false}), HasSubstr("vow cluster add 3 --peer s"));
  EXPECT_THAT(error_of({NodeId(9), "s", true}), HasSubstr("was removed"));
}

TEST(Roster, DeclaredAddressFollowsMovedMemberUnlessItWasReplaced) {
  Replica replica;
  replica.initialize({7, 1}, {{NodeId(1), {"a", "", ""}}, {NodeId(2), {"b", "", ""}}});
  const auto move = [&](std::uint64_t node, const std::string& address) {
    replica.apply({}, machine::encode(machine::UpdateMember{NodeId(node), {address, "", ""}}));
  };
  move(1, "moved");
  move(3, "b");
  move(2, "elsewhere");
  EXPECT_THAT(replica.machine().roster().declared.voters, ::testing::ElementsAre("moved", "b"));
}

TEST(Roster, RemembersOnlyTheLatestRemovals) {
  machine::Machine state;
  for (std::uint64_t node = 1; node <= machine::Roster::max_removed + 1; ++node)
    state.apply({}, machine::RemoveMember{NodeId(node)});
  EXPECT_FALSE(state.roster().is_removed(NodeId(1)));
  EXPECT_TRUE(state.roster().is_removed(NodeId(2)));
}

class MembershipServiceTest : public NodeCoordinatorTest {
 protected:
  std::string declare(machine::DeclareMembers declared) {
    std::string result = "pending";
    coordinator().admin().set_members(std::move(declared), [&](const Result<void, Error>& done) {
      result = done ? "" : done.error().message;
    });
    node.turn();
    return result;
  }
};

TEST_F(MembershipServiceTest, RejectsInvalidLists) {
  EXPECT_THAT(declare({{}, {"peer:1"}}), ::testing::HasSubstr("at least one"));
  EXPECT_THAT(declare({{"peer:1"}, {"peer:1"}}), ::testing::HasSubstr("more than once"));
}

TEST_F(MembershipServiceTest, ReportsLearnerThatDoesNotCatchUpAndRemovesItForGood) {
  using ::testing::Contains;
  using ::testing::HasSubstr;
  constexpr NodeId newcomer(92);
  node.set_absent(newcomer);
  std::vector<std::string> lines;
  coordinator().on_membership_change([&](const std::string& line) { lines.push_back(line); });
  ASSERT_EQ(declare({{"peer:1", "peer:2"}}), "");
  ASSERT_TRUE(coordinator().on_join_request({newcomer, "peer:2", true}).ok());
  coordinator().set_peer_health({.errors = {{newcomer, "cannot resolve host peer"}}});
  node.advance(11'000);
  EXPECT_TRUE(node.node().raft().configuration().learners.contains(newcomer));
  EXPECT_THAT(findings(), Contains(HasSubstr("node 92 at peer:2 is a learner until it has caught up")));
  EXPECT_THAT(findings(), Contains(HasSubstr("cannot resolve host peer")));

  ASSERT_EQ(declare({{"peer:1"}}), "");
  node.advance(2'000);
  EXPECT_THAT(findings(), ::testing::IsEmpty());
  EXPECT_THAT(lines, ::testing::ElementsAre(HasSubstr("declaring"), HasSubstr("admitting node 92"),
                                            HasSubstr("declaring"), HasSubstr("removing node 92")));
  ASSERT_EQ(declare({{"peer:1", "peer:2"}}), "");
  EXPECT_FALSE(coordinator().on_join_request({newcomer, "peer:2", true}).ok());
}

TEST_F(MembershipServiceTest, FollowerFarBehindItsLeaderIsNotReady) {
  node.drop_peer_messages();
  const Term term = node.node().raft().term().next();
  node.restart();
  const node::PeerMessage append =
      raft::Message{NodeId(2), node.node().self(), term,
                    raft::Append{.prev = {Index(5'000), term}, .entries = {}, .commit = Index(5'000)}};
  node.node().receive(append);
  for (const Check& check : coordinator().status().checks())
    EXPECT_EQ(check.ok, check.name != "applied") << check.detail;
}

}  // namespace
}  // namespace vow::services
