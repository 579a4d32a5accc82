// Transactions and phase two as a Seata client sees them.
#include <algorithm>
#include <map>

#include "tests/server/seata/cluster.h"

namespace vow::seata_client {
namespace {

// The parameter is the number of nodes: with one, the client talks to the leader; with three, to a follower.
class SeataTransaction : public ::testing::TestWithParam<std::size_t>, protected Application {
 protected:
  SeataTransaction() : Application(GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(Nodes, SeataTransaction, ::testing::Values(1, 3),
                         ::testing::PrintToStringParamName());

TEST_P(SeataTransaction, CommitsBranchesOfAllModesInParallel) {
  const std::string xid = initiator_->begin();
  EXPECT_EQ(xid.size(), 40u);
  std::map<std::int64_t, Branch> branches;
  for (const Branch& branch : {account_row, reservation, booking, ledger_entry})
    branches[participant_->add_branch(xid, branch)] = branch;
  ASSERT_EQ(branches.size(), 4u);
  EXPECT_GT(branches.begin()->first, 0);
  EXPECT_EQ(initiator_->status(xid), global_status::open);

  const std::int32_t request = initiator_->send(body::commit(xid));
  std::vector<Message> commands;
  while (commands.size() < branches.size()) commands.push_back(participant_->next_command());
  EXPECT_FALSE(initiator_->try_await(request, quiet_period)) << "the response must wait for phase two";
  for (const Message& command : commands) {
    const Branch& branch = branches.at(command.branch);
    EXPECT_EQ(command.type, message_type::commit_branch);
    EXPECT_EQ(command.xid, xid);
    EXPECT_EQ(command.mode, branch.mode);
    EXPECT_EQ(command.resource, branch.resource);
    EXPECT_EQ(command.data, branch.data);
    participant_->confirm(command);
  }
  const auto response = initiator_->try_await(request, 5s);
  ASSERT_TRUE(response);
  EXPECT_EQ(response->status, global_status::committed);
  EXPECT_EQ(initiator_->rollback(xid), global_status::committed);
  EXPECT_EQ(initiator_->status(xid), global_status::committed);
}

TEST_P(SeataTransaction, RollsBackInReverseOrderAndThenReleasesTheRows) {
  const std::string xid = initiator_->begin();
  const std::int64_t first = participant_->add_branch(xid, account_row);
  const std::int64_t second = participant_->add_branch(xid, account_row);

  const std::int32_t request = initiator_->send(body::rollback(xid));
  for (const std::int64_t branch : {second, first}) {
    const Message command = participant_->next_command();
    EXPECT_EQ(command.type, message_type::rollback_branch);
    EXPECT_EQ(command.branch, branch);
    EXPECT_FALSE(participant_->try_next_command(quiet_period));
    EXPECT_FALSE(participant_->is_free(account_row.rows));
    EXPECT_EQ(initiator_->status(xid), global_status::rolling_back);
    participant_->confirm(command);
  }
  EXPECT_EQ(initiator_->await(request).status, global_status::rolled_back);
  EXPECT_TRUE(participant_->is_free(account_row.rows));
  EXPECT_EQ(initiator_->status(xid), global_status::rolled_back);
}

TEST_P(SeataTransaction, CommitAfterARollbackGetsTheStatusOfATimeout) {
  const std::string xid = begin_with(account_row);
  const std::int32_t request = initiator_->send(body::rollback(xid));
  const Message command = participant_->next_command();
  EXPECT_EQ(initiator_->commit(xid), global_status::timeout_rolling_back);

  participant_->confirm(command);
  EXPECT_EQ(serve_until(request).status, global_status::rolled_back);
  ASSERT_TRUE(reaches(xid, global_status::rolled_back));
  EXPECT_EQ(initiator_->commit(xid), global_status::timeout_rolled_back);
}

TEST_P(SeataTransaction, TimeoutRollsBackAndRejectsLateRequests) {
  const std::string xid = begin_with(account_row, 1'500);
  const Message command = participant_->next_command();
  EXPECT_EQ(command.type, message_type::rollback_branch);
  EXPECT_EQ(initiator_->status(xid), global_status::timeout_rolling_back);

  participant_->confirm(command);
  ASSERT_TRUE(reaches(xid, global_status::timeout_rolled_back));
  EXPECT_EQ(initiator_->commit(xid), global_status::timeout_rolled_back);
  EXPECT_EQ(initiator_->rollback(xid), global_status::rolled_back);
  const Message late = participant_->call(body::register_branch(xid, reservation));
  EXPECT_FALSE(late.ok);
  EXPECT_EQ(late.code, exception_code::not_open);
  EXPECT_THAT(late.error, AnyOf(HasSubstr("timeout"), HasSubstr("timed out"), HasSubstr("deadline")));
}

TEST_P(SeataTransaction, ForeignAndNativeXidsAreUnknown) {
  const std::string native = cluster_.call("POST", "/v1/transactions", R"({"timeout_s":60})").member("xid");
  for (const std::string& xid :
       {std::string("10.0.0.1:8091:4711"), std::string(), std::string(40, 'f'), native}) {
    SCOPED_TRACE(xid);
    EXPECT_EQ(initiator_->commit(xid), global_status::finished);
    EXPECT_EQ(initiator_->rollback(xid), global_status::unknown);
    EXPECT_EQ(initiator_->status(xid), global_status::finished);
    const Message rejected = participant_->call(body::register_branch(xid, account_row));
    EXPECT_FALSE(rejected.ok);
    EXPECT_EQ(rejected.code, exception_code::no_transaction);
  }
  EXPECT_THAT(participant_->call(body::register_branch(native, reservation)).error,
              HasSubstr("option `registered`"));
}

class SeataPhaseTwo : public ::testing::Test, protected Application {
 protected:
  SeataPhaseTwo() : Application(1) {}

  void report(const std::string& xid, std::int64_t branch, int status, const std::string& data = "") {
    const Message response = participant_->call(body::report(xid, branch, status, data));
    EXPECT_TRUE(response.ok) << response.error;
  }
  // Commits a transaction whose response need not be read.
  void start_commit(const std::string& xid) { initiator_->send(body::commit(xid)); }
};

TEST_F(SeataPhaseTwo, CommitOfOnlyAtBranchesRespondsAtTheDecision) {
  const std::string xid = begin_with(account_row);
  const auto response = initiator_->try_await(initiator_->send(body::commit(xid)), 5s);
  ASSERT_TRUE(response);
  EXPECT_EQ(response->status, global_status::committed);
  EXPECT_TRUE(participant_->is_free(account_row.rows));
  EXPECT_EQ(participant_->next_command().type, message_type::commit_branch);
}

TEST_F(SeataPhaseTwo, ReportReplacesTheDataButNotTheModeOrResource) {
  const std::string xid = initiator_->begin();
  const std::int64_t branch = participant_->add_branch(xid, reservation);
  report(xid, branch, 1, R"({"reservation":17})");
  report(xid, branch, branch_status::prepared);

  EXPECT_EQ(commit(xid), global_status::committed);
  ASSERT_EQ(confirmed_.size(), 1u);
  EXPECT_EQ(confirmed_[0].data, R"({"reservation":17})");
  EXPECT_EQ(confirmed_[0].mode, Mode::tcc);
  EXPECT_EQ(confirmed_[0].resource, reservation.resource);
}

TEST_F(SeataPhaseTwo, FailedReportWithdrawsAnXaBranchButNoAtBranch) {
  const std::string xid = initiator_->begin();
  const std::int64_t at = participant_->add_branch(xid, account_row);
  const std::int64_t failed = participant_->add_branch(xid, ledger_entry);
  report(xid, at, branch_status::failed);
  report(xid, failed, branch_status::failed);
  report(xid, participant_->add_branch(xid, ledger_entry), branch_status::read_only);

  start_commit(xid);
  std::map<std::int64_t, int> types;
  while (types.size() < 2) {
    const Message command = participant_->next_command();
    types[command.branch] = command.type;
    participant_->respond(command,
                          command.branch == at ? branch_status::committed : branch_status::rollback_unknown);
  }
  EXPECT_EQ(types, (std::map<std::int64_t, int>{{at, message_type::commit_branch},
                                                {failed, message_type::rollback_branch}}));
  EXPECT_TRUE(eventually([&] { return cluster_.count("committing") == 0; }, 10ms));
  EXPECT_FALSE(participant_->try_next_command(0ms));
}

TEST_F(SeataPhaseTwo, EveryResponseExceptSuccessIsRetriedUnderANewFrameId) {
  const std::string xid = begin_with(reservation);
  const std::int32_t request = initiator_->send(body::commit(xid));
  Message command = participant_->next_command();
  const auto expect_retry = [&](const std::string& result) {
    participant_->send_bytes(encode({.kind = Kind::response, .id = command.id, .body = result}));
    const Message retry = participant_->next_command();
    EXPECT_EQ(retry.branch, command.branch);
    EXPECT_NE(retry.id, command.id);
    command = retry;
  };
  expect_retry(body::phase_two_result(command, branch_status::commit_retry));
  expect_retry(body::phase_two_result(command, branch_status::rolled_back));
  // The message of a failure has a 16-bit length in Java, and an 8-bit length in seata-go.
  for (const std::size_t length_bytes : {2u, 1u}) {
    const std::string failure = big_endian(0, 1) + sized("database is down", length_bytes) + big_endian(0, 1);
    expect_retry(body::phase_two_result(command, branch_status::committed, failure));
  }
  participant_->confirm(command);
  EXPECT_EQ(initiator_->await(request).status, global_status::committed);
}

TEST_F(SeataPhaseTwo, SuccessForAnotherBranchConfirmsNothing) {
  start_commit(begin_with(reservation));
  Message command = participant_->next_command();
  const std::int64_t branch = command.branch;
  command.branch ^= 1;
  participant_->confirm(command);

  command = participant_->next_command();
  EXPECT_EQ(command.branch, branch);
  command.xid = initiator_->begin();
  participant_->confirm(command);
  EXPECT_EQ(participant_->next_command().branch, branch);
}

TEST_F(SeataPhaseTwo, UnknownXaBranchIsRetried) {
  start_commit(begin_with(ledger_entry));
  const Message command = participant_->next_command();
  participant_->respond(command, branch_status::commit_unknown);
  EXPECT_EQ(participant_->next_command().branch, command.branch);
}

TEST_F(SeataPhaseTwo, DirtyRowKeepsItsLockUntilARetrySucceeds) {
  const std::string xid = begin_with(account_row);
  const std::int32_t request = initiator_->send(body::rollback(xid));
  participant_->respond(participant_->next_command(), branch_status::rollback_blocked);
  EXPECT_EQ(initiator_->await(request).status, global_status::rollback_failed);
  EXPECT_EQ(initiator_->status(xid), global_status::rollback_failed);
  EXPECT_EQ(initiator_->commit(xid), global_status::timeout_rollback_failed);
  EXPECT_FALSE(participant_->is_free(account_row.rows));

  const http::Reply retried = cluster_.call("POST", "/v1/transactions/" + xid + "/retry",
                                            R"({"operator_name":"ann","reason":"repaired the row"})");
  EXPECT_EQ(retried.status, 200) << retried.body;
  ASSERT_TRUE(reaches(xid, global_status::rolled_back));
  EXPECT_TRUE(participant_->is_free(account_row.rows));
}

TEST_F(SeataPhaseTwo, PrefersTheConnectionThatRegisteredTheBranch) {
  const auto second = cluster_.participant(node_);
  for (Client* const client : {second.get(), second.get(), participant_.get(), participant_.get()}) {
    const std::string xid = initiator_->begin();
    client->add_branch(xid, reservation);
    const std::int32_t request = initiator_->send(body::commit(xid));
    client->confirm(client->next_command());
    EXPECT_EQ(initiator_->await(request).status, global_status::committed);
  }
}

TEST_F(SeataPhaseTwo, OnlyAtBranchesFallBackToAnotherApplication) {
  const std::string xid = initiator_->begin();
  for (const Branch& branch : {account_row, reservation, ledger_entry}) participant_->add_branch(xid, branch);
  participant_ = cluster_.participant(node_, "billing");
  const std::int32_t request = initiator_->send(body::commit(xid));

  const Message command = participant_->next_command();
  EXPECT_EQ(command.mode, Mode::at);
  participant_->confirm(command);
  EXPECT_FALSE(participant_->try_next_command(quiet_period));

  participant_ = cluster_.participant(node_);
  EXPECT_EQ(serve_until(request).status, global_status::committed);
  EXPECT_EQ(confirmed_.size(), 2u);
}

TEST_F(SeataPhaseTwo, LaterRegistrationAddsResources) {
  const std::string xid = begin_with(account_row);
  participant_->add_branch(xid, {.resource = "stock-db", .rows = "stock:1"});
  participant_ = cluster_.participant(node_, "billing", "orders-db");
  const std::int32_t later =
      participant_->send(body::register_participant("billing", "stock-db"), Kind::one_way);
  EXPECT_TRUE(participant_->await(later).ok);
  EXPECT_EQ(rollback(xid), global_status::rolled_back);
}

// A Java client responds to such a command with a corrupt frame, or for XA with a permanent failure.
TEST_F(SeataPhaseTwo, SkipsAParticipantThatLacksTheResource) {
  const std::string xid = begin_with(ledger_entry);
  participant_ = cluster_.participant(node_, "orders", "orders-db");
  start_commit(xid);
  EXPECT_FALSE(participant_->try_next_command(3s));
  participant_->register_participant("orders", ledger_entry.resource);
  EXPECT_EQ(participant_->next_command().xid, xid);
}

// A Java client sends its response on the connection that it has by then.
TEST_F(SeataPhaseTwo, ResponseToAnEarlierConnectionDisplacesNoCommand) {
  start_commit(begin_with(ledger_entry));
  const Message earlier = participant_->next_command();
  participant_ = cluster_.participant(node_);
  EXPECT_NE(participant_->next_command().id, earlier.id);
}

// seata-go uses one connection for both roles, sends no `vgroup`, and registers no resources after it reconnects.
TEST_F(SeataPhaseTwo, ReachesAConnectionThatRegisteredNoResources) {
  const auto connect = [&] {
    auto connection = std::make_unique<Client>(cluster_.port(node_));
    connection->register_initiator("shipping");
    return connection;
  };
  auto client = connect();
  const std::string xid = client->begin();
  client->add_branch(xid, reservation);
  client->send(body::commit(xid));
  const Message command = client->next_command();

  client = connect();
  EXPECT_EQ(client->next_command().branch, command.branch);
}

// A client that knew the next id could register it first, which would turn the real registration into a retry.
TEST(SeataBranchIds, FollowNoFixedSeedOrCounter) {
  std::vector<std::int64_t> ids;
  for (int run = 0; run < 2; ++run) {
    const Cluster cluster(1);
    const std::string xid = cluster.initiator(0)->begin();
    const auto client = cluster.participant(0);
    for (int n = 0; n < 4; ++n) ids.push_back(client->add_branch(xid, reservation));
  }
  std::sort(ids.begin(), ids.end());
  for (std::size_t n = 1; n < ids.size(); ++n) EXPECT_GT(ids[n] - ids[n - 1], std::int64_t{1} << 32);
}

}  // namespace
}  // namespace vow::seata_client
