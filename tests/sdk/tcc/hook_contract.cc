// Contract tests for hooks, whose effects are outside the database.
#include "tests/sdk/support/error_text.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::sdk {

TEST_P(HookContract, DefersPrepareHookUntilCommit) {
  (void)actions_.add(hook());
  const auto active = begin_action(branch(), "x");
  EXPECT_EQ(trace_, "");
  EXPECT_EQ(ledger_->row_state(branch()), "");
  EXPECT_EQ(active->prepare(), prepare_result::prepared);
  EXPECT_EQ(ledger_->row_state(branch()), "prepared");
  active->commit();
  active->commit();
  EXPECT_EQ(trace_, "prepare:x commit:x ");
  EXPECT_EQ(ledger_->row_state(branch()), "committed");
}

TEST_P(HookContract, SkipsRollbackHookBeforePrepare) {
  (void)actions_.add(hook());
  begin_action(branch())->rollback();
  EXPECT_EQ(trace_, "");
  actions_.rollback(branch());
  EXPECT_EQ(trace_, "");
  EXPECT_THAT(thrown_text([&] { return begin_action(branch())->prepare(); }),
              error_with("VOW-5012", "was cancelled before"));
}

// Fault 18: after a failed prepare, the state of the external effect is unknown.
TEST_P(HookContract, RollsBackIfPrepareThrows) {
  ActionDefinition failing = hook();
  failing.on_try = [&](void*, const branch_info&, std::string&) {
    trace_ += "half ";
    throw std::runtime_error("connection lost");
  };
  (void)actions_.add(std::move(failing));
  const auto active = begin_action(branch());
  EXPECT_THROW((void)active->prepare(), std::runtime_error);
  EXPECT_EQ(ledger_->row_state(branch()), "attempting");
  active->rollback();
  EXPECT_EQ(trace_, "half rollback: ");
  EXPECT_EQ(ledger_->row_state(branch()), "cancelled");
}

TEST_P(HookContract, RepeatsRollbackThatOvertookPrepare) {
  ActionDefinition slow = hook();
  slow.on_try = [&](void*, const branch_info&, std::string&) {
    actions_.rollback(branch());  // as another process would after the deadline
    trace_ += "prepared ";
  };
  (void)actions_.add(std::move(slow));
  const auto active = begin_action(branch(), "x");
  EXPECT_THAT(thrown_text([&] { return active->prepare(); }), error_with("VOW-5012", "was cancelled before"));
  active->rollback();
  EXPECT_EQ(trace_, "rollback:x prepared rollback:x ");
  EXPECT_EQ(ledger_->row_state(branch()), "cancelled");
}

TEST_P(HookContract, PreparesOnceDespiteRetry) {
  (void)actions_.add(hook());
  const auto first = begin_action(branch(1));
  const auto second = begin_action(branch(2));
  EXPECT_EQ(first->prepare(), prepare_result::prepared);
  EXPECT_THAT(thrown_text([&] { return second->prepare(); }), error_with("VOW-5012", "was already tried"));
  second->rollback();
  EXPECT_EQ(trace_, "prepare: ");
  EXPECT_EQ(ledger_->row_state(branch(1)), "prepared");
}

}  // namespace vow::sdk
