// The share of each client in the backlog of the log. A stalled disk keeps the records in flight.
#include "coordinator/state/saga/parser/definition_parser.h"
#include "tests/service/registered/fixture.h"

namespace vow::services {
namespace {

class ProposalShareTest : public RegisteredTest {
 protected:
  // This many large records exceed limits::max_unpersisted_bytes.
  static constexpr int flood_size = 80;

  // Makes the following calls those of a principal.
  void call_as(const std::string& principal) {
    const access::Grant grant{principal, bit(access::Role::participant), {"*"}};
    const Caller caller{.principal = principal, .grant = std::make_shared<access::Grant>(grant)};
    origin_ = &origins_.emplace_back(RequestContext{.caller = std::make_shared<Caller>(caller)});
  }
  Reply<wire::Lease> open_lease() {
    const Reply<wire::Lease> reply{};
    coordinator().locks().open_lease(
        {}, [reply](Result<wire::Lease, Error> result) { reply.slot->emplace(std::move(result)); });
    node.turn();
    return reply;
  }

  // Sends updates of branch 1 that do not grow its data. Returns the reply to the last one.
  BranchReply flood_updates(const txn::Xid& xid) {
    BranchReply last{};
    for (int n = 0; n < flood_size; ++n) last = update(xid, 1, wire::PhaseOne::unchanged, large);
    return last;
  }
  // Starts a saga that waits for the signal "go".
  void start_saga(const std::string& input) {
    const std::string text = R"({"name": "trip", "input": ")" + input +
                             R"(", "steps": [{"name": "approval", "wait_for": {"signal": "go"}}]})";
    sagas::Definition saga = *sagas::parse_definition(text);
    saga.principal = origin_->caller->principal;

    const txn::Xid xid = coordinator().transactions().begin(30, saga.principal)->xid;
    started.push_back({xid, 0});
    coordinator().transactions().commit(
        {xid, {}, 0, {saga}}, [this](const txn::Response& response) { responses.push_back(response); });
    node.turn();
  }

  // Resumes the disk, and expects that the log accepts the record of another client without a retry.
  void expect_room_for_others() {
    const auto lease = open_lease();
    node.set_disk_available(true);
    ASSERT_FALSE(lease.is_pending());
    EXPECT_TRUE(lease.slot->value().ok());
    EXPECT_EQ(coordinator().leader_state()->ledger().charged()[Limit::proposals], 0u);
  }

  const std::string large = std::string(60'000, 'x');
  std::vector<sagas::SagaId> started;
};

TEST_F(ProposalShareTest, UpdatesThatDoNotGrowAreRejectedAtTheShareOfTheirCaller) {
  const txn::Xid xid = open_with({{.protocol = tcc, .data = large}});
  node.set_disk_available(false);
  call_as("cert:greedy");
  const BranchReply last = flood_updates(xid);
  ASSERT_FALSE(last.is_pending());
  EXPECT_EQ(last.error().code, Code::overloaded);
  EXPECT_THAT(last.error().message, ::testing::StartsWith("cert:greedy has reached its quota"));
  EXPECT_GT(rejection_count("proposal_bytes"), 0);

  // The share is that of the caller, and not that of the initiator.
  call_as("cert:modest");
  const BranchReply first = update(xid, 1, wire::PhaseOne::unchanged, large);
  const BranchReply second = update(xid, 1, wire::PhaseOne::unchanged, large);
  expect_room_for_others();
  EXPECT_EQ(first->result, ok);
  EXPECT_EQ(second->result, ok);
}

TEST_F(ProposalShareTest, ClientsWithoutCredentialsHaveAShareForEachHost) {
  const txn::Xid xid = open_with({{.protocol = tcc, .data = large}});
  node.set_disk_available(false);
  call_from("10.0.0.1");
  EXPECT_THAT(flood_updates(xid).error().message, ::testing::HasSubstr("host 10.0.0.1"));

  call_from("10.0.0.2");
  const BranchReply other = update(xid, 1, wire::PhaseOne::unchanged, large);
  expect_room_for_others();
  EXPECT_EQ(other->result, ok);
}

TEST_F(ProposalShareTest, FullShareBlocksNothingThatFinishesWork) {
  const txn::Xid xid = open_with({{.protocol = tcc, .data = large}, {.protocol = xa}, {.protocol = xa}});
  node.set_disk_available(false);
  call_as("cert:greedy");
  ASSERT_EQ(flood_updates(xid).error().code, Code::overloaded);

  const BranchReply small = update(xid, 1, wire::PhaseOne::unchanged, "context");
  const BranchReply withdrawn = update(xid, 2, wire::PhaseOne::failed);
  const BranchReply withdrawn_with_data = update(xid, 3, wire::PhaseOne::failed, large);
  const auto concluded = conclude(xid, true);
  expect_room_for_others();

  EXPECT_EQ(small->result, ok);
  EXPECT_EQ(withdrawn->result, ok);
  EXPECT_EQ(withdrawn_with_data->result, ok);
  EXPECT_EQ(concluded->verdict, wire::Verdict::committed);
  const registered::Branch& branch = *coordinator().machine().registered().find(xid)->find(std::uint64_t{3});
  EXPECT_EQ(branch.withdrawal, registered::Withdrawal::failed);
  EXPECT_EQ(branch.data, "");
}

// No quota rejects the retry of a pending registration.
TEST_F(ProposalShareTest, RegistrationsWaitForTheShareOfTheirCaller) {
  const txn::Xid xid = open();
  node.set_disk_available(false);
  call_as("cert:greedy");
  std::vector<BranchReply> replies;
  for (int n = 0; n < flood_size; ++n) replies.push_back(add(xid, 1, {.protocol = tcc, .data = large}));

  expect_room_for_others();
  for (const BranchReply& reply : replies) EXPECT_EQ(reply->result, ok);
}

TEST_F(ProposalShareTest, DecisionsWaitForTheShareOfTheirOwner) {
  node.set_disk_available(false);
  call_as("cert:greedy");
  for (int n = 0; n < flood_size; ++n) start_saga(large);

  expect_room_for_others();
  EXPECT_EQ(std::ranges::count(responses, Verdict::committed, &txn::Response::verdict), flood_size);
}

TEST_F(ProposalShareTest, SignalsWaitForTheShareOfTheirCaller) {
  call_as("cert:greedy");
  for (int n = 0; n < flood_size; ++n) start_saga("");

  node.set_disk_available(false);
  int accepted = 0;
  const auto count = [&](const Result<wire::SignalResponse, Error>& result) {
    if (result.ok() && result->result == wire::SignalResult::accepted) ++accepted;
  };
  for (const sagas::SagaId& id : started) {
    coordinator().saga_starts().signal_saga({.saga = id, .name = "go", .body = '"' + large + '"'},
                                            with_context(origin_, count));
    node.turn();
  }

  expect_room_for_others();
  EXPECT_EQ(accepted, flood_size);
}

// Calls without a caller have no share, so they can fill the log.
TEST_F(ProposalShareTest, LockRecordWaitsForRoomInTheLog) {
  const txn::Xid xid = open_with({{.protocol = tcc, .data = large}});
  node.set_disk_available(false);
  ASSERT_TRUE(flood_updates(xid).is_pending());
  const auto lease = open_lease();

  node.set_disk_available(true);
  ASSERT_TRUE(lease.is_pending());
  node.advance(50);
  EXPECT_TRUE(lease.slot->value().ok());
}

TEST_F(ProposalShareTest, WaitingLockRecordEndsWithTheTerm) {
  const txn::Xid xid = open_with({{.protocol = tcc, .data = large}});
  add_silent_member();
  node.set_disk_available(false);
  (void)flood_updates(xid);
  const auto lease = open_lease();
  ASSERT_TRUE(lease.is_pending());

  depose();
  EXPECT_EQ(lease.error().code, Code::not_ready);
}

}  // namespace
}  // namespace vow::services
