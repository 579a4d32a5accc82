// Global row locks, requested through a follower.
#include "tests/server/seata/cluster.h"

namespace vow::seata_client {
namespace {

// The wait is long, so that only the event under test can end it.
class SeataLockWait : public ::testing::Test, protected Application {
 protected:
  SeataLockWait() : Application(3, {"--seata.lock_wait=10s"}) {}

  // Sends a registration that must wait, and returns its frame id.
  std::int32_t start_waiting(const std::string& xid, const Branch& branch) {
    const std::int32_t request = participant_->send(body::register_branch(xid, branch));
    EXPECT_FALSE(participant_->try_await(request, quiet_period));
    return request;
  }
  // Returns a response that arrives well before the wait would expire.
  Message prompt_response(std::int32_t request) { return participant_->try_await(request, 5s).value(); }

  const std::string holder_ = begin_with(account_row);
};

TEST_F(SeataLockWait, CommitOfTheHolderGrantsTheOldestRequest) {
  const std::string oldest = initiator_->begin();
  const std::int32_t first = start_waiting(oldest, account_row);
  const std::int32_t second = start_waiting(initiator_->begin(), account_row);

  EXPECT_EQ(commit(holder_), global_status::committed);
  EXPECT_TRUE(prompt_response(first).ok);
  EXPECT_FALSE(participant_->try_await(second, quiet_period));
  EXPECT_EQ(commit(oldest), global_status::committed);
  EXPECT_TRUE(prompt_response(second).ok);
}

// The holder's rollback needs the database lock that each waiter holds.
TEST_F(SeataLockWait, RollbackOfTheHolderRejectsTheWaiters) {
  const Branch explicit_transaction{.rows = account_row.rows, .data = R"({"autoCommit":false})"};
  const std::int32_t can_retry = start_waiting(initiator_->begin(), account_row);
  const std::int32_t cannot_retry = start_waiting(initiator_->begin(), explicit_transaction);

  initiator_->send(body::rollback(holder_));
  EXPECT_EQ(prompt_response(can_retry).code, exception_code::lock_conflict);
  EXPECT_EQ(prompt_response(cannot_retry).code, exception_code::lock_conflict_no_retry);
  const std::int32_t late =
      participant_->send(body::register_branch(initiator_->begin(), explicit_transaction));
  EXPECT_EQ(prompt_response(late).code, exception_code::lock_conflict_no_retry);
}

TEST_F(SeataLockWait, RequestThatClosesACycleIsRejected) {
  const Branch other_row{.rows = "account:2"};
  const std::int32_t waiting = start_waiting(begin_with(other_row), account_row);

  const Message rejected = prompt_response(participant_->send(body::register_branch(holder_, other_row)));
  EXPECT_FALSE(rejected.ok);
  EXPECT_EQ(rejected.code, exception_code::lock_conflict_no_retry);
  EXPECT_FALSE(participant_->try_await(waiting, quiet_period));
}

TEST_F(SeataLockWait, WaitingRequestDoesNotDelayTheRestOfItsBatch) {
  const std::string xid = initiator_->begin();
  participant_->send(
      body::batch({body::register_branch(xid, account_row), body::register_branch(xid, reservation)},
                  {1'001, 1'002}),
      Kind::one_way);
  EXPECT_TRUE(prompt_response(1'002).ok);
  EXPECT_FALSE(participant_->try_await(1'001, quiet_period));
  EXPECT_EQ(commit(holder_), global_status::committed);
  EXPECT_TRUE(prompt_response(1'001).ok);
}

TEST_F(SeataLockWait, BatchWithoutIdsDoesNotWait) {
  const std::string xid = initiator_->begin();
  const Message results = prompt_response(participant_->send(
      body::batch({body::register_branch(xid, account_row), body::register_branch(xid, reservation)}),
      Kind::one_way));
  EXPECT_EQ(results.type, message_type::ordered_results);
  ASSERT_EQ(results.parts.size(), 2u);
  EXPECT_EQ(results.parts[0].code, exception_code::lock_conflict);
  EXPECT_TRUE(results.parts[1].ok);
}

class SeataShortLockWait : public ::testing::Test, protected Application {
 protected:
  SeataShortLockWait() : Application(1, {"--seata.lock_wait=10ms", "--raft.tick=100ms"}) {}
};

// Each request follows the end of the previous wait, so a wait that ends at a tick would last a whole tick.
TEST_F(SeataShortLockWait, EndsBetweenTicks) {
  (void)begin_with(account_row);
  const std::string waiter = initiator_->begin();
  int prompt = 0;
  for (int i = 0; i < 20; ++i) {
    const auto start = Clock::now();
    EXPECT_EQ(participant_->call(body::register_branch(waiter, account_row)).code,
              exception_code::lock_conflict);
    if (Clock::now() - start < 70ms) ++prompt;
  }
  EXPECT_GE(prompt, 8);
}

class SeataRows : public ::testing::Test, protected Application {
 protected:
  SeataRows() : Application(1, {"--seata.lock_wait=500ms"}) {}
};

TEST_F(SeataRows, ConflictNamesTheHolderAfterTheWaitAndLocksNothing) {
  const std::string holder = begin_with(account_row);
  const std::string waiter = initiator_->begin();
  const auto start = Clock::now();
  const Message conflict = participant_->call(body::register_branch(waiter, {.rows = "account:2,1"}));
  EXPECT_GE(Clock::now() - start, 495ms);
  EXPECT_FALSE(conflict.ok);
  EXPECT_EQ(conflict.code, exception_code::lock_conflict);
  EXPECT_THAT(conflict.error, HasSubstr(holder));
  EXPECT_TRUE(participant_->is_free("account:2"));
  EXPECT_EQ(initiator_->status(waiter), global_status::open);
}

TEST_F(SeataRows, RowIsTheExactBytesOfResourceTableAndKey) {
  const std::string holder = begin_with({.rows = "account:1,2;stock:7_a,12:30"});
  for (const char* rows : {"account:1", "account:2", "stock:7_a", "stock:12:30", "orders:9;account:3,2"}) {
    EXPECT_FALSE(participant_->is_free(rows)) << rows;
    EXPECT_TRUE(participant_->is_free(rows, holder)) << rows;
  }
  for (const char* rows :
       {"account:3", "account:01", "ACCOUNT:1", "accoun:t1", "stock:1", "stock:7", "stock:12", ""})
    EXPECT_TRUE(participant_->is_free(rows)) << rows;
  EXPECT_TRUE(
      participant_->call(body::lock_query("", {.resource = "billing-db", .rows = "account:1"})).is_free);
}

TEST_F(SeataRows, QueryLocksNothing) {
  EXPECT_TRUE(participant_->is_free(account_row.rows, initiator_->begin()));
  EXPECT_TRUE(participant_->call(body::register_branch(initiator_->begin(), account_row)).ok);
}

TEST_F(SeataRows, StalledTccBranchDoesNotKeepTheRowsOfARollback) {
  const std::string xid = begin_with(account_row);
  participant_->add_branch(xid, reservation);
  initiator_->send(body::rollback(xid));
  for (int i = 0; i < 2; ++i) {
    if (const Message command = participant_->next_command(); command.mode == Mode::at)
      participant_->confirm(command);
  }
  EXPECT_TRUE(eventually([&] { return participant_->is_free(account_row.rows); }, 10ms));
  EXPECT_EQ(initiator_->status(xid), global_status::rolling_back);
}

}  // namespace
}  // namespace vow::seata_client
