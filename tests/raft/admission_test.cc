// Tests message validation. Anyone can reach the peer port, so non-members must not disturb a cluster that
// has a leader, and no message may crash a node.
#include <vector>

#include <gtest/gtest.h>

#include "common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {
namespace {

constexpr NodeId self{1}, peer{2}, other{3}, non_member{9};

// Node 1 of a three-node cluster, with a disk that completes writes immediately.
class Member {
 public:
  explicit Member(const std::set<NodeId>& voters = {self, peer, other}, Term term = {})
      : raft_({.self = self}, restored(voters, term), Random(1)) {}

  std::optional<MessageError> receive(NodeId from, Term term, decltype(Message::body) body) {
    const auto error = raft_.step({from, self, term, std::move(body)});
    drain_output();
    return error;
  }
  void drain_output() {
    for (Output output = raft_.take_output(); !output.empty(); output = raft_.take_output()) {
      if (output.persist) raft_.persisted(output.persist->seq);
    }
    raft_.check_invariants();
  }
  void tick(int times) {
    for (; times > 0; --times) {
      raft_.tick();
      drain_output();
    }
  }
  void lead() {
    while (raft_.leadership().role == Role::follower) tick(1);
    receive(peer, raft_.term(), PreVoteReply{raft_.term().next(), true});
    receive(peer, raft_.term(), VoteReply{true});
    ASSERT_EQ(raft_.leadership().role, Role::leader);
  }
  void follow() { ASSERT_EQ(receive(peer, Term(1), Heartbeat{}), std::nullopt); }

  [[nodiscard]] const Raft& raft() const { return raft_; }
  [[nodiscard]] Leadership leadership() const { return raft_.leadership(); }

 private:
  static RecoveredState restored(const std::set<NodeId>& voters, Term term) {
    RecoveredState restored;
    restored.hard_state.term = term;
    restored.configuration.voters = voters;
    return restored;
  }

  Raft raft_;
};

Entry make_entry(std::uint64_t index, std::uint64_t term) {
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
          Append{{}, {make_entry(1, term.value())}, Index(1)},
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
    const Leadership before = member.leadership();
    for (const std::uint64_t ahead : {0, 1, 5, 999'999}) {
      const Term term(before.term.value() + ahead);
      for (const auto& body : all_bodies(term)) member.receive(non_member, term, body);
      EXPECT_EQ(member.leadership(), before) << "leads: " << leads << ", terms ahead: " << ahead;
    }
  }
}

TEST(Admission, RejectsResponsesFromNonMembers) {
  Member member;
  EXPECT_EQ(member.receive(non_member, Term(5), VoteReply{true}), MessageError::not_a_member);
  EXPECT_EQ(member.receive(non_member, Term(5), AppendReply{true, Index(), {}}), MessageError::not_a_member);
  EXPECT_EQ(member.leadership().term, Term());
}

// A member that joined while this node was offline may now be the leader or need its vote.
TEST(Admission, AcceptsUnknownLeaderWhenLeaderless) {
  Member member;
  EXPECT_EQ(member.receive(non_member, Term(3), Heartbeat{}), std::nullopt);
  EXPECT_EQ(member.leadership(), (Leadership{Role::follower, Term(3), non_member}));
  EXPECT_EQ(member.receive(non_member, Term(4), Append{{}, {make_entry(1, 4)}, Index()}), std::nullopt)
      << "the sender is this node's leader";
  EXPECT_EQ(member.raft().log().last(), (LogPosition{Index(1), Term(4)}));
}

TEST(Admission, NonMemberVoteRequestRequiresUpToDateLog) {
  Member member;
  member.receive(peer, Term(1), Append{{}, {make_entry(1, 1)}, Index()});
  member.tick(10);  // the leader times out
  EXPECT_EQ(member.receive(non_member, Term(2), VoteRequest{{}, false}), MessageError::not_a_member);
  EXPECT_EQ(member.leadership().term, Term(1));
  EXPECT_EQ(member.receive(non_member, Term(2), VoteRequest{{Index(2), Term(1)}, false}), std::nullopt);
  EXPECT_EQ(member.leadership().term, Term(2));
}

// Terms are persisted and never decrease, and an xid has only 28 bits for the term.
TEST(Admission, RejectsImplausiblyHighTerms) {
  Member member;
  const Term impossible(limits::max_term + 6);
  for (const NodeId from : {peer, non_member}) {
    for (const auto& body : all_bodies(impossible))
      EXPECT_EQ(member.receive(from, impossible, body), MessageError::term_too_high);
  }
  const Term far = max_unthrottled_term.next();
  EXPECT_EQ(member.receive(peer, far, Heartbeat{}), MessageError::term_too_high);
  EXPECT_EQ(member.leadership().term, Term());

  Member newcomer(std::set<NodeId>{});
  EXPECT_EQ(newcomer.receive(peer, Term(limits::max_term), Heartbeat{}), MessageError::term_too_high);
}

TEST(Admission, DoesNotCampaignAtMaxTerm) {
  Member alone({self}, Term(limits::max_term));
  alone.tick(100);
  EXPECT_EQ(alone.leadership().term, Term(limits::max_term));
}

// Either two nodes with the same ID were both elected, or a node has lost entries that it acknowledged.
TEST(Admission, LeaderStepsDownWhenMemberContradictsIt) {
  for (const auto& [body, error] : std::vector<std::pair<decltype(Message::body), MessageError>>{
           {Heartbeat{}, MessageError::duplicate_leader},
           {Append{}, MessageError::duplicate_leader},
           {AppendReply{true, Index(2), {}}, MessageError::out_of_range},
           {HeartbeatReply{1, 1}, MessageError::out_of_range}}) {
    Member member;
    member.lead();
    EXPECT_EQ(member.receive(other, member.leadership().term, body), error);
    EXPECT_EQ(member.leadership().role, Role::follower) << to_string(error);
  }
}

TEST(Admission, FollowerKeepsFirstLeaderOfTerm) {
  Member member;
  member.follow();
  EXPECT_EQ(member.receive(other, Term(1), Append{{}, {make_entry(1, 1)}, Index(1)}),
            MessageError::duplicate_leader);
  EXPECT_EQ(member.leadership().leader, peer);
  EXPECT_EQ(member.raft().log().last().index, Index());
}

TEST(Admission, RejectsInvalidEntries) {
  Member member;
  const auto receive = [&](std::vector<Entry> entries) {
    return member.receive(peer, Term(3), Append{{Index(), Term()}, std::move(entries), Index()});
  };
  EXPECT_EQ(receive({make_entry(1, 4)}), MessageError::invalid_entries) << "term above the leader's";
  EXPECT_EQ(receive({make_entry(1, 2), make_entry(2, 1)}), MessageError::invalid_entries)
      << "decreasing terms";
  Entry members = make_entry(1, 1);
  members.kind = EntryKind::configuration;
  members.payload = Payload(std::string("damaged"));
  EXPECT_EQ(receive({members}), MessageError::invalid_entries);
  members.payload = Payload(encode(Configuration{}));
  EXPECT_EQ(receive({members}), MessageError::invalid_entries) << "configuration without voters";
  EXPECT_EQ(receive({make_entry(1, 1), make_entry(2, 3)}), std::nullopt);
}

// No sequence of messages, with any field values, may fail a check.
TEST(Admission, RandomMessagesNeverFailACheck) {
  Random random(17);
  std::size_t accepted = 0;
  for (int run = 0; run < 500; ++run) {
    Member member;
    if (random.chance(0.5)) member.lead();
    for (int step = 0; step < 40; ++step) {
      const auto near = [&](std::uint64_t n) {
        const std::uint64_t far = random.next() >> random.below(64);
        return random.chance(0.8) ? n + random.below(4) - std::min<std::uint64_t>(n, random.below(4)) : far;
      };
      const Term term(near(member.leadership().term.value()));
      const LogPosition last = member.raft().log().last();
      const LogPosition position{Index(near(last.index.value())), Term(near(last.term.value()))};
      std::vector<Entry> entries;
      for (std::uint64_t i = random.below(4); i > 0; --i)
        entries.push_back(make_entry(position.index.value() + entries.size() + 1, near(term.value())));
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
      const NodeId from = std::vector{peer, other, non_member}[random.below(3)];
      const bool is_accepted = !member.receive(from, term, bodies[random.below(bodies.size())]).has_value();
      accepted += is_accepted ? 1 : 0;
      if (random.chance(0.2)) member.tick(static_cast<int>(random.below(12)));
    }
  }
  EXPECT_GT(accepted, 5'000U) << "too few messages were accepted for a meaningful test";
}

}  // namespace
}  // namespace vow::raft
