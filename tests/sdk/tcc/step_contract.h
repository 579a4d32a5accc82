// Contract tests for saga steps: each takes effect once despite duplicate and late requests.
#pragma once

#include "tests/sdk/tcc/ledger.h"

namespace vow::sdk {

class StepsContract : public ActionsContract {
 protected:
  [[nodiscard]] WantedStep wanted(bool may_refuse = true) const {
    preparation as = branch();
    as.branch = "-0_2";
    return {.as = as, .name = "take", .input = "[7]", .may_refuse = may_refuse, .may_be_undone = true};
  }
  // Returns a step that debits `amount` and whose compensation refunds it.
  known_action step(int amount) {
    known_action one = taking(amount);
    one.kind = record::kind::step;
    one.attempt = [this, amount](void* handle, const branch_info& about, std::string& output) {
      if (is_sold_out_) throw refused("sold out");
      ledger_->add(handle, -amount);
      output = "{\"taken\": " + about.input + "}";
    };
    one.confirm = {};
    one.cancel = [this, amount](void* handle, const branch_info& about, std::string& output) {
      ledger_->add(handle, amount);
      undone_with_ = about.input + output;
      ++cancelled_;
    };
    return one;
  }

  std::atomic<bool> is_sold_out_ = false;
  std::string undone_with_;
};

TEST_P(StepsContract, ExecutesOnceAndReplaysOutput) {
  (void)actions_.add(step(10));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(actions_.do_step(wanted()), R"({"taken": [7]})");
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(ledger_->state_of(wanted().as), "committed");
}

TEST_P(StepsContract, CompensatesOnceWithInputAndOutput) {
  (void)actions_.add(step(10));
  (void)actions_.do_step(wanted());
  for (int i = 0; i < 3; ++i) actions_.undo_step(wanted());
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(cancelled_, 1);
  EXPECT_EQ(undone_with_, R"([7]{"taken": [7]})");
  EXPECT_THROW((void)actions_.do_step(wanted()), refused) << "a late attempt must be refused";
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, RefusesExecutionAfterCompensation) {
  (void)actions_.add(step(10));
  actions_.undo_step(wanted());
  EXPECT_THROW((void)actions_.do_step(wanted()), refused);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(cancelled_, 0);
}

TEST_P(StepsContract, CompensatesManualStepWithoutRecord) {
  (void)actions_.add(step(10));
  WantedStep what = wanted();
  what.by_hand = true;
  what.output = "12";
  for (int i = 0; i < 3; ++i) {
    actions_.undo_step(what);
    EXPECT_EQ(ledger_->balance(), 10);
  }
  EXPECT_EQ(undone_with_, "[7]12");
  EXPECT_THROW((void)actions_.do_step(wanted()), refused) << "a late attempt must be refused";
}

// The step's function ended the local transaction itself, so its effect is unknown until an operator resolves
// the step.
TEST_P(StepsContract, CompensatesInDoubtStepOnlyIfManual) {
  (void)actions_.add(step(10));
  WantedStep what = wanted();
  book_->transact(what.as, [&](void*, record::rows& table) {
    (void)table.add({what.as, record::kind::step, what.name, record::state::attempting, {}});
  });
  EXPECT_THROW(actions_.undo_step(what), error);
  EXPECT_EQ(ledger_->balance(), 0);
  what.by_hand = true;
  what.output = "12";
  actions_.undo_step(what);
  EXPECT_EQ(ledger_->balance(), 10);
  EXPECT_EQ(undone_with_, "[7]12");
}

TEST_P(StepsContract, RefusalIsFinal) {
  (void)actions_.add(step(10));
  is_sold_out_ = true;
  EXPECT_THROW((void)actions_.do_step(wanted()), refused);
  is_sold_out_ = false;
  try {
    (void)actions_.do_step(wanted());
    FAIL() << "the step ran after its refusal";
  } catch (const refused& why) {
    EXPECT_STREQ(why.what(), "sold out") << "the reason must be persisted";
  }
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, RefusalIsNotFinalIfStepMayNotRefuse) {
  (void)actions_.add(step(10));
  is_sold_out_ = true;
  EXPECT_THROW((void)actions_.do_step(wanted(false)), refused);
  is_sold_out_ = false;
  EXPECT_EQ(actions_.do_step(wanted(false)), R"({"taken": [7]})");
}

TEST_P(StepsContract, FailedAttemptLeavesNoTrace) {
  known_action breaking = step(10);
  breaking.attempt = [this](void* handle, const branch_info&, std::string&) {
    ledger_->add(handle, -10);
    throw std::logic_error("a bug");
  };
  (void)actions_.add(std::move(breaking));
  EXPECT_THROW((void)actions_.do_step(wanted()), std::logic_error);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(ledger_->state_of(wanted().as), "") << "the step must remain retryable";
}

TEST_P(StepsContract, RefusesCompensableStepWithoutCompensation) {
  known_action lasting = step(10);
  lasting.cancel = {};
  (void)actions_.add(std::move(lasting));
  EXPECT_THROW((void)actions_.do_step(wanted()), refused);
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, ExecutesOnceUnderConcurrentAttempts) {
  (void)actions_.add(step(10));
  std::atomic<int> done = 0;
  on_threads(8, [&](int) {
    try {
      EXPECT_EQ(actions_.do_step(wanted()), R"({"taken": [7]})");
      ++done;
    } catch (const StepAtWorkElsewhere&) {
      // The attempt timed out waiting for the row lock.
    }
  });
  EXPECT_GE(done, 1);
  EXPECT_EQ(ledger_->balance(), -10);
}

// A saga may run for days, long past the deadline of its transaction.
TEST_P(StepsContract, KeepsRecordUntilSagaFinishes) {
  (void)actions_.add(step(10));
  WantedStep old = wanted();
  old.as.xid = branch(1, milliseconds(-3'600'000)).xid;
  (void)actions_.do_step(old);
  const auto forgetful = ledger_->open(milliseconds(0));
  std::this_thread::sleep_for(milliseconds(3));
  forgetful->clean();
  EXPECT_EQ(ledger_->state_of(old.as), "committed");
  EXPECT_THAT(forgetful->old_sagas("", 10), ::testing::ElementsAre(old.as.xid));
  EXPECT_THAT(book_->old_sagas("", 10), ::testing::IsEmpty()) << "the saga is within the retention period";
  EXPECT_THAT(forgetful->old_sagas(old.as.xid, 10), ::testing::IsEmpty()) << "listing must resume after the given xid";
  forgetful->sagas_have_ended({old.as.xid});
  EXPECT_THAT(forgetful->old_sagas("", 10), ::testing::IsEmpty());
  EXPECT_EQ(ledger_->state_of(old.as), "committed") << "a late attempt may still arrive";
  std::this_thread::sleep_for(milliseconds(3));
  forgetful->clean();
  EXPECT_EQ(ledger_->state_of(old.as), "");
}

}  // namespace vow::sdk
