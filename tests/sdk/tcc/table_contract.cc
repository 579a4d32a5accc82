// Contract tests for the branch table.
#include "tests/sdk/support/error_text.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::sdk {

TEST_P(ActionsContract, ResolvesOnePhaseCommit) {
  const auto commit = [&](const preparation& id) {
    store_->transact(id, [&](void* handle, record::rows& table) {
      ledger_->add(handle, -10);
      EXPECT_TRUE(table.add({id, record::kind::one_phase, {}, record::state::committed, {}}));
    });
  };
  commit(branch());
  EXPECT_EQ(record::resolve_one_phase(*store_, branch()), outcome::committed);
  EXPECT_TRUE(store_->has_committed_branch(branch().xid));

  ++sequence_;
  EXPECT_FALSE(store_->has_committed_branch(branch().xid));
  EXPECT_EQ(record::resolve_one_phase(*store_, branch()), outcome::rolled_back);
  EXPECT_FALSE(store_->has_committed_branch(branch().xid));
  store_->transact(branch(), [&](void*, record::rows& table) {
    EXPECT_FALSE(table.add({branch(), record::kind::one_phase, {}, record::state::committed, {}}))
        << "the branch was already reported as rolled back";
  });

  const preparation late = branch(1, milliseconds(-1'000));
  EXPECT_EQ(record::resolve_one_phase(*store_, late), outcome::rolled_back);
  EXPECT_EQ(ledger_->row_state(late), "cancelled") << "an in-flight commit must hit the tombstone";
}

TEST_P(ActionsContract, ListsUnfinishedBranches) {
  (void)actions_.add(debit_action(10));
  EXPECT_TRUE(store_->list(10, {}).empty());
  const auto active = begin_action(branch(5));
  const auto open = store_->list(10, {});
  ASSERT_EQ(open.size(), 1u);
  EXPECT_EQ(open[0].id, branch(5));
  EXPECT_LT(open[0].age, std::chrono::seconds(30));
  EXPECT_EQ(store_->list(10, cluster_id).size(), 1u);
  for (const std::uint32_t other : {cluster_id - 1, cluster_id + 1})
    EXPECT_TRUE(store_->list(10, other).empty()) << "cluster " << other;
  active->commit();
  EXPECT_TRUE(store_->list(10, {}).empty());
}

TEST_P(ActionsContract, RemovesExpiredRows) {
  (void)actions_.add(debit_action(10));
  const preparation finished = branch(1, milliseconds(4'000));
  begin_action(finished)->commit();
  ++sequence_;
  const preparation unfinished = branch(1, milliseconds(4'000));
  const auto open = begin_action(unfinished);
  ++sequence_;
  const preparation recent = branch();
  begin_action(recent)->rollback();
  store_->remove_expired({cluster_id}, nullptr);
  EXPECT_EQ(ledger_->row_state(finished), "committed") << "the request may still be retried";
  const std::int64_t deadline = record::row_deadline_ms(unfinished.xid);
  std::this_thread::sleep_until(std::chrono::system_clock::time_point(milliseconds(deadline + 20)));
  const auto no_retention = ledger_->open(milliseconds(0));
  for (const std::uint32_t other : {0u, cluster_id - 1, cluster_id + 1, UINT32_MAX})
    no_retention->remove_expired({other}, nullptr);
  EXPECT_EQ(ledger_->row_state(finished), "committed") << "the row belongs to another cluster";
  no_retention->remove_expired({cluster_id, record::row_deadline_ms(finished.xid)}, nullptr);
  EXPECT_EQ(ledger_->row_state(finished), "committed") << "the transaction may be unfinished";
  no_retention->remove_expired({cluster_id}, nullptr);
  EXPECT_EQ(ledger_->row_state(finished), "");
  EXPECT_EQ(ledger_->row_state(unfinished), "prepared");
  EXPECT_EQ(ledger_->row_state(recent), "cancelled") << "a late attempt may still arrive";
}

TEST_P(ActionsContract, CreatesTableConcurrently) {
  const std::unique_ptr<Ledger> fresh = GetParam()();
  run_on_threads(4, [&](int) { fresh->open(milliseconds(0))->create_table(); });
  EXPECT_TRUE(fresh->open(milliseconds(0))->list(10, {}).empty());
}

TEST_P(ActionsContract, RejectsInvalidActions) {
  EXPECT_EQ(code_of([&] { return actions_.add({}); }), "VOW-5004");
  ActionDefinition incomplete = debit_action(1);
  incomplete.on_cancel = nullptr;
  EXPECT_EQ(code_of([&] { return actions_.add(incomplete); }), "VOW-5004");
  (void)actions_.add(debit_action(1));
  EXPECT_EQ(code_of([&] { return actions_.add(debit_action(2)); }), "VOW-5004");
}

}  // namespace vow::sdk
