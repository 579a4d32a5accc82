// Contract tests for the branch table.
#pragma once

#include "tests/sdk/tcc/ledger.h"

namespace vow::sdk {

TEST_P(ActionsContract, ResolvesOnePhaseCommit) {
  const auto commit = [&](const preparation& as) {
    book_->transact(as, [&](void* handle, record::rows& table) {
      ledger_->add(handle, -10);
      EXPECT_TRUE(table.add({as, record::kind::alone, {}, record::state::committed, {}}));
    });
  };
  commit(branch());
  EXPECT_EQ(record::settle_alone(*book_, branch()), outcome::committed);
  EXPECT_TRUE(book_->says_committed(branch().xid));

  ++sequence_;
  EXPECT_FALSE(book_->says_committed(branch().xid));
  EXPECT_EQ(record::settle_alone(*book_, branch()), outcome::rolled_back);
  EXPECT_FALSE(book_->says_committed(branch().xid));
  book_->transact(branch(), [&](void*, record::rows& table) {
    EXPECT_FALSE(table.add({branch(), record::kind::alone, {}, record::state::committed, {}}))
        << "the branch was already reported as rolled back";
  });

  const preparation late = branch(1, milliseconds(-1'000));
  EXPECT_EQ(record::settle_alone(*book_, late), outcome::rolled_back);
  EXPECT_EQ(ledger_->state_of(late), "cancelled") << "an in-flight commit must hit the tombstone";
}

TEST_P(ActionsContract, ListsUnfinishedBranches) {
  (void)actions_.add(taking(10));
  EXPECT_TRUE(book_->list(false, 10).empty());
  const auto made = attempt(branch(5));
  const auto open = book_->list(false, 10);
  ASSERT_EQ(open.size(), 1u);
  EXPECT_EQ(open[0].which, branch(5));
  EXPECT_LT(open[0].age, std::chrono::seconds(30));
  made->commit();
  EXPECT_TRUE(book_->list(false, 10).empty());
}

TEST_P(ActionsContract, RemovesExpiredRows) {
  (void)actions_.add(taking(10));
  const preparation done = branch(1, milliseconds(4'000));
  attempt(done)->commit();
  ++sequence_;
  const preparation left = branch(1, milliseconds(4'000));
  const auto open = attempt(left);
  ++sequence_;
  const preparation recent = branch();
  attempt(recent)->rollback();
  book_->clean();
  EXPECT_EQ(ledger_->state_of(done), "committed") << "the request may still be retried";
  const std::int64_t deadline = record::deadline_ms_of(left.xid);
  std::this_thread::sleep_until(std::chrono::system_clock::time_point(milliseconds(deadline + 20)));
  ledger_->open(milliseconds(0))->clean();
  EXPECT_EQ(ledger_->state_of(done), "");
  EXPECT_EQ(ledger_->state_of(left), "prepared");
  EXPECT_EQ(ledger_->state_of(recent), "cancelled") << "a late attempt may still arrive";
}

TEST_P(ActionsContract, CreatesTableConcurrently) {
  const std::unique_ptr<Ledger> fresh = GetParam()();
  on_threads(4, [&](int) { fresh->open(milliseconds(0))->make(); });
  EXPECT_TRUE(fresh->open(milliseconds(0))->list(false, 10).empty());
}

TEST_P(ActionsContract, RejectsInvalidActions) {
  EXPECT_EQ(code_of([&] { return actions_.add({}); }), "VOW-5004");
  known_action lame = taking(1);
  lame.cancel = nullptr;
  EXPECT_EQ(code_of([&] { return actions_.add(lame); }), "VOW-5004");
  (void)actions_.add(taking(1));
  EXPECT_EQ(code_of([&] { return actions_.add(taking(2)); }), "VOW-5004");
}

}  // namespace vow::sdk
