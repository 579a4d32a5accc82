// What steps of sagas promise: each takes effect once, whatever is repeated or comes late.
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
  // Takes so much from the account, and gives it back when it is undone.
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

TEST_P(StepsContract, AreDoneOnceAndRememberTheirOutput) {
  (void)actions_.add(step(10));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(actions_.do_step(wanted()), R"({"taken": [7]})");
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(ledger_->state_of(wanted().as), "committed");
}

TEST_P(StepsContract, AreUndoneOnceWithTheirInputAndOutput) {
  (void)actions_.add(step(10));
  (void)actions_.do_step(wanted());
  for (int i = 0; i < 3; ++i) actions_.undo_step(wanted());
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(cancelled_, 1);
  EXPECT_EQ(undone_with_, R"([7]{"taken": [7]})");
  EXPECT_THROW((void)actions_.do_step(wanted()), refused) << "an attempt that comes late";
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, AreNeverDoneOnceTheyWereUndone) {
  (void)actions_.add(step(10));
  actions_.undo_step(wanted());
  EXPECT_THROW((void)actions_.do_step(wanted()), refused);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(cancelled_, 0);
}

TEST_P(StepsContract, AreUndoneWithoutARecordIfAnOperatorHasDoneThem) {
  (void)actions_.add(step(10));
  WantedStep what = wanted();
  what.by_hand = true;
  what.output = "12";
  for (int i = 0; i < 3; ++i) {
    actions_.undo_step(what);
    EXPECT_EQ(ledger_->balance(), 10);
  }
  EXPECT_EQ(undone_with_, "[7]12");
  EXPECT_THROW((void)actions_.do_step(wanted()), refused) << "an attempt that comes late";
}

// Their work has ended the local transaction by itself, and nobody knows how far it came until an operator says so.
TEST_P(StepsContract, AreUndoneInDoubtOnlyIfAnOperatorHasDoneThem) {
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

TEST_P(StepsContract, AreNeverDoneOnceTheyHaveRefused) {
  (void)actions_.add(step(10));
  is_sold_out_ = true;
  EXPECT_THROW((void)actions_.do_step(wanted()), refused);
  is_sold_out_ = false;
  try {
    (void)actions_.do_step(wanted());
    FAIL() << "it was done after all";
  } catch (const refused& why) {
    EXPECT_STREQ(why.what(), "sold out") << "the reason is on record";
  }
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, MayBeDoneLaterIfTheyMayNotRefuse) {
  (void)actions_.add(step(10));
  is_sold_out_ = true;
  EXPECT_THROW((void)actions_.do_step(wanted(false)), refused);
  is_sold_out_ = false;
  EXPECT_EQ(actions_.do_step(wanted(false)), R"({"taken": [7]})");
}

TEST_P(StepsContract, LeaveNothingOfAnAttemptThatFails) {
  known_action breaking = step(10);
  breaking.attempt = [this](void* handle, const branch_info&, std::string&) {
    ledger_->add(handle, -10);
    throw std::logic_error("a bug");
  };
  (void)actions_.add(std::move(breaking));
  EXPECT_THROW((void)actions_.do_step(wanted()), std::logic_error);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(ledger_->state_of(wanted().as), "") << "it is tried again";
}

TEST_P(StepsContract, RefuseIfTheSagaMayHaveToUndoThemAndNobodyCan) {
  known_action lasting = step(10);
  lasting.cancel = {};
  (void)actions_.add(std::move(lasting));
  EXPECT_THROW((void)actions_.do_step(wanted()), refused);
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, AreDoneByOneOfManyAttemptsAtOnce) {
  (void)actions_.add(step(10));
  std::atomic<int> done = 0;
  on_threads(8, [&](int) {
    try {
      EXPECT_EQ(actions_.do_step(wanted()), R"({"taken": [7]})");
      ++done;
    } catch (const StepAtWorkElsewhere&) {
      // It waited for its row for too long.
    }
  });
  EXPECT_GE(done, 1);
  EXPECT_EQ(ledger_->balance(), -10);
}

// A saga may run for days, and its deadline is not that of its transaction.
TEST_P(StepsContract, StayOnRecordUntilTheirSagaHasEnded) {
  (void)actions_.add(step(10));
  WantedStep old = wanted();
  old.as.xid = branch(1, milliseconds(-3'600'000)).xid;
  (void)actions_.do_step(old);
  const auto forgetful = ledger_->open(milliseconds(0));
  std::this_thread::sleep_for(milliseconds(3));
  forgetful->clean();
  EXPECT_EQ(ledger_->state_of(old.as), "committed");
  EXPECT_THAT(forgetful->old_sagas("", 10), ::testing::ElementsAre(old.as.xid));
  EXPECT_THAT(book_->old_sagas("", 10), ::testing::IsEmpty()) << "they are not old enough";
  EXPECT_THAT(forgetful->old_sagas(old.as.xid, 10), ::testing::IsEmpty()) << "they come in order";
  forgetful->sagas_have_ended({old.as.xid});
  EXPECT_THAT(forgetful->old_sagas("", 10), ::testing::IsEmpty());
  EXPECT_EQ(ledger_->state_of(old.as), "committed") << "a late attempt may still come";
  std::this_thread::sleep_for(milliseconds(3));
  forgetful->clean();
  EXPECT_EQ(ledger_->state_of(old.as), "");
}

}  // namespace vow::sdk
