// Contract tests for saga steps: each takes effect once despite duplicate and late requests.
#include "tests/sdk/support/error_text.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::sdk {

TEST_P(StepsContract, ExecutesOnceAndReplaysOutput) {
  (void)actions_.add(step(10));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(actions_.execute_step(step_request()), R"({"taken": [7]})");
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(ledger_->row_state(step_request().id), "committed");
}

TEST_P(StepsContract, CompensatesOnceWithInputAndOutput) {
  (void)actions_.add(step(10));
  (void)actions_.execute_step(step_request());
  for (int i = 0; i < 3; ++i) actions_.compensate_step(step_request());
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(cancelled_, 1);
  EXPECT_EQ(compensation_args_, R"([7]{"taken": [7]})");
  EXPECT_THROW((void)actions_.execute_step(step_request()), refused) << "a late attempt must be refused";
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, RefusesExecutionAfterCompensation) {
  (void)actions_.add(step(10));
  actions_.compensate_step(step_request());
  EXPECT_THROW((void)actions_.execute_step(step_request()), refused);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(cancelled_, 0);
}

TEST_P(StepsContract, CompensationOfCompletedStepFailsWithoutRecord) {
  (void)actions_.add(step(10));
  StepRequest request = step_request();
  for (const char* output : {"12", "null", ""}) {
    request.output = output;
    EXPECT_THROW(actions_.compensate_step(request), error) << output;
    EXPECT_EQ(ledger_->row_state(request.id), "") << "a retry would succeed";
  }
  EXPECT_EQ(cancelled_, 0);
}

TEST_P(StepsContract, CompensatesManualStepWithoutRecord) {
  (void)actions_.add(step(10));
  StepRequest request = step_request();
  request.manual = true;
  request.output = "12";
  for (int i = 0; i < 3; ++i) {
    actions_.compensate_step(request);
    EXPECT_EQ(ledger_->balance(), 10);
  }
  EXPECT_EQ(compensation_args_, "[7]12");
  EXPECT_THROW((void)actions_.execute_step(step_request()), refused) << "a late attempt must be refused";
}

// The step's function ended the local transaction itself, so its effect is unknown until an operator resolves
// the step.
TEST_P(StepsContract, CompensatesInDoubtStepOnlyIfManual) {
  (void)actions_.add(step(10));
  StepRequest request = step_request();
  store_->transact(request.id, [&](void*, record::rows& table) {
    (void)table.add({request.id, record::kind::step, request.name, record::state::attempting, {}});
  });
  EXPECT_THROW(actions_.compensate_step(request), error);
  EXPECT_EQ(ledger_->balance(), 0);
  request.manual = true;
  request.output = "12";
  actions_.compensate_step(request);
  EXPECT_EQ(ledger_->balance(), 10);
  EXPECT_EQ(compensation_args_, "[7]12");
}

TEST_P(StepsContract, RefusalIsFinal) {
  (void)actions_.add(step(10));
  is_sold_out_ = true;
  EXPECT_THROW((void)actions_.execute_step(step_request()), refused);
  is_sold_out_ = false;
  const auto cause = error_of<refused>([&] { (void)actions_.execute_step(step_request()); });
  EXPECT_STREQ(cause.what(), "sold out") << "the reason must be persisted";
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, RefusalIsNotFinalIfStepMayNotRefuse) {
  (void)actions_.add(step(10));
  is_sold_out_ = true;
  EXPECT_THROW((void)actions_.execute_step(step_request(false)), refused);
  is_sold_out_ = false;
  EXPECT_EQ(actions_.execute_step(step_request(false)), R"({"taken": [7]})");
}

TEST_P(StepsContract, FailedAttemptLeavesNoTrace) {
  ActionDefinition failing = step(10);
  failing.on_try = [this](void* handle, const branch_info&, std::string&) {
    ledger_->add(handle, -10);
    throw std::logic_error("a bug");
  };
  (void)actions_.add(std::move(failing));
  EXPECT_THROW((void)actions_.execute_step(step_request()), std::logic_error);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(ledger_->row_state(step_request().id), "") << "the step must remain retryable";
}

TEST_P(StepsContract, RefusesCompensableStepWithoutCompensation) {
  ActionDefinition irreversible = step(10);
  irreversible.on_cancel = {};
  (void)actions_.add(std::move(irreversible));
  EXPECT_THROW((void)actions_.execute_step(step_request()), refused);
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(StepsContract, ExecutesOnceUnderConcurrentAttempts) {
  (void)actions_.add(step(10));
  std::atomic<int> succeeded = 0;
  run_on_threads(8, [&](int) {
    try {
      EXPECT_EQ(actions_.execute_step(step_request()), R"({"taken": [7]})");
      ++succeeded;
    } catch (const StepAlreadyRunning&) {
      // The attempt timed out waiting for the row lock.
    }
  });
  EXPECT_GE(succeeded, 1);
  EXPECT_EQ(ledger_->balance(), -10);
}

// A saga may run for days, long past the deadline of its transaction.
TEST_P(StepsContract, KeepsRecordUntilSagaFinishes) {
  (void)actions_.add(step(10));
  StepRequest old = step_request();
  old.id.xid = branch(1, milliseconds(-3'600'000)).xid;
  (void)actions_.execute_step(old);
  const auto no_retention = ledger_->open(milliseconds(0));
  std::this_thread::sleep_for(milliseconds(3));
  using Xids = std::vector<std::string>;
  // Returns the xids that the store has queried.
  const auto remove_expired = [&](record::store& store, const Xids& finished) {
    Xids queried;
    store.remove_expired({cluster_id}, [&](const Xids& xids) {
      queried = xids;
      return finished;
    });
    return queried;
  };
  EXPECT_EQ(remove_expired(*store_, {old.id.xid}), Xids()) << "the saga is within the retention period";
  EXPECT_EQ(remove_expired(*no_retention, {}), Xids{old.id.xid});
  EXPECT_EQ(remove_expired(*no_retention, {old.id.xid}), Xids{old.id.xid});
  EXPECT_EQ(ledger_->row_state(old.id), "committed") << "a late attempt may still arrive";
  std::this_thread::sleep_for(milliseconds(3));
  EXPECT_EQ(remove_expired(*no_retention, {}), Xids());
  EXPECT_EQ(ledger_->row_state(old.id), "");
}

}  // namespace vow::sdk
