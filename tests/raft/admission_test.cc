// Tests message validation. Anyone can reach the peer port, so non-members must not disturb a cluster that
// has a leader, and no message may crash a node.
#include <vector>

#include <gtest/gtest.h>

#include "coordinator/common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {
namespace {

constexpr NodeId self{1}, friend_of{2}, other{3}, stranger{9};

// Node 1 of a three-node cluster, with a disk that completes writes immediately.
class Member {
 public:
  explicit Member(const std::set<NodeId>& voters = {self, friend_of, other}, Term term = {})
      : raft_({.self = self}, restored(voters, term), Random(1)) {}

  std::optional<Objection> hear(NodeId from, Term term, decltype(Message::body) body) {
    const auto why = raft_.step({from, self, term, std::move(body)});
    settle();
    return why;
  }
  void settle() {
    for (Output output = raft_.take_output(); !output.empty(); output = raft_.take_output()) {
      if (output.persist) raft_.persisted(output.persist->seq);
    }
    raft_.check_invariants();
  }
  void tick(int times) {
    for (; times > 0; --times) {
      raft_.tick();
      settle();
    }
  }
  void lead() {
    while (raft_.leadership().role == Role::follower) tick(1);
    hear(friend_of, raft_.term(), PreVoteReply{raft_.term().next(), true});
    hear(friend_of, raft_.term(), VoteReply{true});
    ASSERT_EQ(raft_.leadership().role, Role::leader);
  }
  void follow() { ASSERT_EQ(hear(friend_of, Term(1), Heartbeat{}), std::nullopt); }

  [[nodiscard]] const Raft& raft() const { return raft_; }
  [[nodiscard]] Leadership now() const { return raft_.leadership(); }

 private:
  static Restored restored(const std::set<NodeId>& voters, Term term) {
    Restored restored;
    restored.hard_state.term = term;
    restored.configuration.voters = voters;
    return restored;
  }

  Raft raft_;
};

Entry entry_of(std::uint64_t index, std::uint64_t term) {
  return {.index = Index(index), .term = Term(term), .payload = {}};
}

// Returns messages of every type for the given term.
std::vector<decltype(Message::body)> all_bodies(Term term) {
  const LogPosition far{Index(1'000), term};
  return {PreVoteRequest{term.next(), far},
          PreVoteReply{term.next(), true},
          VoteRequest{far, true},
          VoteReply{true},
          Append{},
          Append{{}, {entry_of(1, term.value())}, Index(1)},
          AppendReply{true, Index(1'000), {}},
          Heartbeat{},
          Heartbeat{Index(1'000), 7},
          HeartbeatReply{1'000, 1'000},
          TimeoutNow{}};
}

TEST(Admission, NonMembersCannotDisturbActiveLeader) {
  for (const bool leads : {true, false}) {
    Member member;
    leads ? member.lead() : member.follow();
    const Leadership before = member.now();
    for (const std::uint64_t ahead : {0, 1, 5, 999'999}) {
      const Term term(before.term.value() + ahead);
      for (const auto& body : all_bodies(term)) member.hear(stranger, term, body);
      EXPECT_EQ(member.now(), before) << "leads: " << leads << ", terms ahead: " << ahead;
    }
  }
}

TEST(Admission, RejectsResponsesFromNonMembers) {
  Member member;
  EXPECT_EQ(member.hear(stranger, Term(5), VoteReply{true}), Objection::stranger);
  EXPECT_EQ(member.hear(stranger, Term(5), AppendReply{true, Index(), {}}), Objection::stranger);
  EXPECT_EQ(member.now().term, Term());
}

// A member that joined while this node was offline may now be the leader or need its vote.
TEST(Admission, AcceptsUnknownLeaderWhenLeaderless) {
  Member member;
  EXPECT_EQ(member.hear(stranger, Term(3), Heartbeat{}), std::nullopt);
  EXPECT_EQ(member.now(), (Leadership{Role::follower, Term(3), stranger}));
  EXPECT_EQ(member.hear(stranger, Term(4), Append{{}, {entry_of(1, 4)}, Index()}), std::nullopt)
      << "the sender is this node's leader";
  EXPECT_EQ(member.raft().log().last(), (LogPosition{Index(1), Term(4)}));
}

TEST(Admission, NonMemberVoteRequestRequiresUpToDateLog) {
  Member member;
  member.hear(friend_of, Term(1), Append{{}, {entry_of(1, 1)}, Index()});
  member.tick(10);  // the leader times out
  EXPECT_EQ(member.hear(stranger, Term(2), VoteRequest{{}, false}), Objection::stranger);
  EXPECT_EQ(member.now().term, Term(1));
  EXPECT_EQ(member.hear(stranger, Term(2), VoteRequest{{Index(2), Term(1)}, false}), std::nullopt);
  EXPECT_EQ(member.now().term, Term(2));
}

// Terms are persisted and never decrease, and an xid has only 28 bits for the term.
TEST(Admission, RejectsImplausiblyHighTerms) {
  Member member;
  const Term impossible(limits::term_max + 6);
  for (const NodeId from : {friend_of, stranger}) {
    for (const auto& body : all_bodies(impossible))
      EXPECT_EQ(member.hear(from, impossible, body), Objection::term_out_of_reach);
  }
  const Term far(limits::term_leap_max + 1);
  EXPECT_EQ(member.hear(friend_of, far, Heartbeat{}), Objection::term_out_of_reach);
  EXPECT_EQ(member.now().term, Term());

  Member newcomer(std::set<NodeId>{});
  EXPECT_EQ(newcomer.hear(friend_of, Term(limits::term_max), Heartbeat{}), std::nullopt)
      << "a new node has no term to compare with";
}

TEST(Admission, DoesNotCampaignAtMaxTerm) {
  Member alone({self}, Term(limits::term_max));
  alone.tick(100);
  EXPECT_EQ(alone.now().term, Term(limits::term_max));
}

// Either two nodes with the same ID were both elected, or a node has lost entries that it acknowledged.
TEST(Admission, LeaderStepsDownWhenMemberContradictsIt) {
  for (const auto& [body, why] : std::vector<std::pair<decltype(Message::body), Objection>>{
           {Heartbeat{}, Objection::second_leader},
           {Append{}, Objection::second_leader},
           {AppendReply{true, Index(2), {}}, Objection::beyond_the_log},
           {HeartbeatReply{1, 1}, Objection::beyond_the_log}}) {
    Member member;
    member.lead();
    EXPECT_EQ(member.hear(other, member.now().term, body), why);
    EXPECT_EQ(member.now().role, Role::follower) << to_string(why);
  }
}

TEST(Admission, FollowerKeepsFirstLeaderOfTerm) {
  Member member;
  member.follow();
  EXPECT_EQ(member.hear(other, Term(1), Append{{}, {entry_of(1, 1)}, Index(1)}), Objection::second_leader);
  EXPECT_EQ(member.now().leader, friend_of);
  EXPECT_EQ(member.raft().log().last().index, Index());
}

TEST(Admission, RejectsInvalidEntries) {
  Member member;
  const auto hear = [&](std::vector<Entry> entries) {
    return member.hear(friend_of, Term(3), Append{{Index(), Term()}, std::move(entries), Index()});
  };
  EXPECT_EQ(hear({entry_of(1, 4)}), Objection::unsound) << "term above the leader's";
  EXPECT_EQ(hear({entry_of(1, 2), entry_of(2, 1)}), Objection::unsound) << "decreasing terms";
  Entry members = entry_of(1, 1);
  members.kind = EntryKind::configuration;
  members.payload = Payload(std::string("damaged"));
  EXPECT_EQ(hear({members}), Objection::unsound);
  members.payload = Payload(encode(Configuration{}));
  EXPECT_EQ(hear({members}), Objection::unsound) << "configuration without voters";
  EXPECT_EQ(hear({entry_of(1, 1), entry_of(2, 3)}), std::nullopt);
}

// No sequence of messages, with any field values, may fail a check.
TEST(Admission, RandomMessagesNeverFailACheck) {
  Random random(17);
  std::size_t taken = 0;
  for (int run = 0; run < 500; ++run) {
    Member member;
    if (random.chance(0.5)) member.lead();
    for (int step = 0; step < 40; ++step) {
      const auto near = [&](std::uint64_t n) {
        const std::uint64_t far = random.next() >> random.below(64);
        return random.chance(0.8) ? n + random.below(4) - std::min<std::uint64_t>(n, random.below(4)) : far;
      };
      const Term term(near(member.now().term.value()));
      const LogPosition last = member.raft().log().last();
      const LogPosition position{Index(near(last.index.value())), Term(near(last.term.value()))};
      std::vector<Entry> entries;
      for (std::uint64_t i = random.below(4); i > 0; --i)
        entries.push_back(entry_of(position.index.value() + entries.size() + 1, near(term.value())));
      const std::vector<decltype(Message::body)> bodies{
          PreVoteRequest{Term(near(term.value())), position},
          PreVoteReply{term.next(), random.chance(0.5)},
          VoteRequest{position, random.chance(0.5)},
          VoteReply{random.chance(0.5)},
          Append{position, entries, Index(near(last.index.value()))},
          AppendReply{random.chance(0.5), position.index, position},
          Heartbeat{position.index, near(0)},
          HeartbeatReply{near(0), 1},
          TimeoutNow{}};
      const NodeId from = std::vector{friend_of, other, stranger}[random.below(3)];
      const bool is_taken = !member.hear(from, term, bodies[random.below(bodies.size())]).has_value();
      taken += is_taken ? 1 : 0;
      if (random.chance(0.2)) member.tick(static_cast<int>(random.below(12)));
    }
  }
  EXPECT_GT(taken, 5'000U) << "too few messages were accepted for a meaningful test";
}

}  // namespace
}  // namespace vow::raft
