#include "tests/state/registered/replica.h"

namespace vow::registered::test {
namespace {

using Commands = Replica;

TEST_F(Commands, OpenNeedsRegisteredXidOfThisClusterAndTerm) {
  txn::Xid native = first, foreign = first;
  native.session = txn::Xid::max_native_session;
  foreign.cluster_id = 8;
  EXPECT_EQ(open(native), Result::wrong_xid);
  EXPECT_EQ(open(foreign), Result::wrong_xid);
  EXPECT_EQ(open(first), Result::applied);
  EXPECT_EQ(open(first), Result::duplicate);
  elect();
  EXPECT_EQ(open(second), Result::wrong_xid);
  EXPECT_EQ(table().unfinished(), 1u);
}

TEST_F(Commands, NativeDecisionForRegisteredXidIsIgnored) {
  EXPECT_FALSE(apply(machine::Decide{{start_ms, first, {{prepared("a", 1), "db"}}}}));
  EXPECT_EQ(state->decisions().size(), 0u);
}

TEST_F(Commands, OnlyOpenCreatesAnEntry) {
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::no_transaction);
  EXPECT_EQ(commit(first), Result::no_transaction);
  EXPECT_EQ(roll_back(first), Result::no_transaction);
  EXPECT_EQ(table().bytes(), 0u);
}

TEST_F(Commands, FinishedTransactionIsNeverRecreated) {
  open(first);
  commit(first);
  EXPECT_EQ(open(first), Result::duplicate);
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::concluded);
  advance_to(drop_ms);
  EXPECT_EQ(open(first), Result::expired);
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::no_transaction);
  EXPECT_EQ(status(first), Status::committed);
}

TEST_F(Commands, OpenTransactionSurvivesElections) {
  open(first);
  elect();
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::applied);
  elect();
  EXPECT_EQ(commit(first), Result::applied);
  EXPECT_EQ(status(first), Status::committing);
}

TEST_F(Commands, FirstConclusionWins) {
  for (const txn::Xid& xid : {first, second}) {
    open(xid);
    add(xid, 1, Protocol::tcc);
  }
  commit(first);
  roll_back(second);
  EXPECT_EQ(roll_back(first), Result::concluded);
  EXPECT_EQ(commit(second), Result::concluded);
  EXPECT_EQ(status(first), Status::committing);
  EXPECT_EQ(status(second), Status::rolling_back);
  EXPECT_EQ(table().count(State::committing), 1u);
  EXPECT_EQ(table().count(State::open), 0u);
}

TEST_F(Commands, TransactionWithoutBranchesFinishesWhenItConcludes) {
  open(first);
  roll_back(first);
  EXPECT_EQ(status(first), Status::rolled_back);
  EXPECT_EQ(table().effect().finished.size(), 1u);
  advance_to(start_ms);
  EXPECT_TRUE(table().effect().finished.empty());
}

TEST_F(Commands, RepeatedBranchSucceedsOnlyWhileOpenOrCommitting) {
  for (const txn::Xid& xid : {first, second}) {
    open(xid);
    add(xid, 1, Protocol::tcc);
    EXPECT_EQ(add(xid, 1, Protocol::tcc), Result::duplicate);
  }
  commit(first);
  roll_back(second);
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::duplicate);
  EXPECT_EQ(add(first, 2, Protocol::tcc), Result::concluded);
  EXPECT_EQ(add(second, 1, Protocol::tcc), Result::concluded);
  EXPECT_EQ(add(second, 2, Protocol::tcc), Result::concluded);
  EXPECT_EQ(table().find(first)->branches.size(), 1u);
}

TEST_F(Commands, PreparationIdentifiesARepeatedVote) {
  open(first);
  EXPECT_EQ(vote(first, 1, prepared("a", 1)), Result::applied);
  EXPECT_EQ(vote(first, 2, prepared("a", 1)), Result::duplicate);
  EXPECT_EQ(vote(first, 3, prepared("a", 2)), Result::mismatch);
  EXPECT_EQ(vote(first, 1, prepared("b", 1)), Result::mismatch);
  EXPECT_EQ(table().find(first)->branches.size(), 1u);
}

TEST_F(Commands, DeadlineRejectsBranchesAndTurnsCommitIntoRollback) {
  open(first);
  open(second);
  advance_to(deadline_ms - 1);
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::applied);
  commit(second);
  EXPECT_EQ(status(second), Status::committed);

  EXPECT_EQ(run(Register{deadline_ms, first, 2}), Result::expired);
  EXPECT_EQ(add(first, 1, Protocol::tcc), Result::expired);
  EXPECT_EQ(open(third), Result::expired);
  EXPECT_EQ(commit(first), Result::applied);
  EXPECT_EQ(status(first), Status::rolling_back);
  EXPECT_EQ(reason(first), Reason::deadline_exceeded);
}

TEST_F(Commands, TimeResetExpiresEarlierTransactions) {
  open(first);
  open(second);
  commit(second);
  elect();
  apply(txn::ResetTime{start_ms - day_ms});
  elect();
  EXPECT_EQ(run(Register{0, first, 1}), Result::expired);
  run(Conclude{0, first, true});
  EXPECT_EQ(status(first), Status::rolled_back);

  advance_to(start_ms - day_ms + 61'000);
  EXPECT_EQ(table().finished().size(), 0u);
  EXPECT_EQ(status(second), Status::committed);
}

TEST_F(Commands, DataIsReplacedUntilFinish) {
  open(first);
  add(first, 1, Protocol::tcc);
  withdraw(first, 1, Withdrawal::none);
  EXPECT_EQ(branch(first, 1).data, "context");
  commit(first);
  EXPECT_EQ(run(UpdateBranch{start_ms, first, 1, "later context"}), Result::applied);
  EXPECT_EQ(branch(first, 1).data, "later context");
  EXPECT_EQ(run(UpdateBranch{start_ms, first, 2, "other"}), Result::no_branch);
  finish(first);
  EXPECT_EQ(run(UpdateBranch{start_ms, first, 1, "too late"}), Result::concluded);
}

TEST_F(Commands, OnlyXaBranchesAreWithdrawn) {
  open(first);
  lock(first, 1, {1});
  add(first, 2, Protocol::xa);
  withdraw(first, 1, Withdrawal::failed);
  EXPECT_EQ(branch(first, 1).withdrawal, Withdrawal::none);
  withdraw(first, 2, Withdrawal::read_only);
  EXPECT_EQ(branch(first, 2).withdrawal, Withdrawal::read_only);
  withdraw(first, 2, Withdrawal::failed);
  withdraw(first, 2, Withdrawal::read_only);
  EXPECT_EQ(branch(first, 2).withdrawal, Withdrawal::failed);
}

TEST_F(Commands, FailureAfterCommitIsRecordedButWithdrawsNothing) {
  open(first);
  add(first, 1, Protocol::xa);
  add(first, 2, Protocol::xa);
  withdraw(first, 1, Withdrawal::failed);
  commit(first);
  EXPECT_EQ(withdraw(first, 1, Withdrawal::failed), Result::applied) << "a retry";
  EXPECT_FALSE(branch(first, 1).failed_after_commit);
  EXPECT_EQ(withdraw(first, 2, Withdrawal::read_only), Result::concluded);
  EXPECT_FALSE(branch(first, 2).failed_after_commit);
  EXPECT_EQ(withdraw(first, 2, Withdrawal::failed), Result::concluded);
  EXPECT_TRUE(branch(first, 2).failed_after_commit);
  EXPECT_EQ(branch(first, 2).withdrawal, Withdrawal::none);
}

TEST_F(Commands, ForceIsStoredForEitherOutcome) {
  for (const txn::Xid& xid : {first, second}) {
    const Force force{start_ms, xid, 1, true, "ann", "repaired manually"};
    open(xid);
    add(xid, 1, Protocol::tcc);
    EXPECT_EQ(run(force), Result::not_concluded);
    run(Conclude{start_ms, xid, xid == first});
    EXPECT_EQ(run(Force{start_ms, xid, 2}), Result::no_branch);
    EXPECT_EQ(run(force), Result::applied);
    EXPECT_EQ(run(force), Result::duplicate);
    EXPECT_TRUE(table().find(xid)->is_forced(1));
    finish(xid);
    EXPECT_EQ(table().finished().find(xid).value().conclusion.forced, std::vector<Force>{force});
  }
}

TEST_F(Commands, FinishNeedsAConclusionAndKeepsTheOutcome) {
  open(first);
  add(first, 1ull << 62, Protocol::tcc);
  vote(first, 2, prepared("a", 3));
  finish(first);
  ASSERT_EQ(status(first), Status::open);
  advance_to(start_ms + 5);
  roll_back(first);
  finish(first);
  ASSERT_EQ(table().effect().finished.size(), 1u);
  EXPECT_EQ(table().effect().finished[0].branches.at(0).resource, "stock-db");
  const Finished expected{.xid = first,
                          .application = "orders",
                          .branch_ids = {1ull << 62, 2},
                          .preparations = {prepared("a", 3)},
                          .conclusion = {start_ms + 5, Reason::requested, "out of stock"},
                          .finish_order = 1};
  EXPECT_EQ(table().finished().find(first), expected);
}

TEST(RegisteredTransaction, FindsItsBranchesWithAndWithoutTheIndex) {
  const auto name_of = [](std::uint64_t id) { return *txn::BranchName::parse(std::to_string(id)); };
  constexpr std::uint64_t count = 41;
  Transaction transaction;
  std::vector<bool> is_added(count);

  for (std::uint64_t n = 0; n < count; ++n) {
    // The ids arrive out of order, and every third branch has a name.
    Branch branch;
    branch.branch_id = n * 17 % count;
    if (branch.branch_id % 3 == 0)
      branch.preparation = txn::Preparation{name_of(branch.branch_id), txn::Nonce(1)};
    is_added[branch.branch_id] = true;
    transaction.add(branch);

    for (std::uint64_t id = 0; id < count; ++id) {
      const Branch* const found = transaction.find(id);
      ASSERT_EQ(found != nullptr && found->branch_id == id, static_cast<bool>(is_added[id]));
      ASSERT_EQ(transaction.find(name_of(id)), is_added[id] && id % 3 == 0 ? found : nullptr);
    }
  }
  EXPECT_EQ(transaction.branch_index.by_id.size(), count);
}

}  // namespace
}  // namespace vow::registered::test
