// Contract tests for TCC actions, whose try, confirm and cancel run in local transactions.
#include "tests/sdk/support/error_text.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::sdk {

TEST_P(ActionsContract, CommitsTryAtomicallyWithRecord) {
  (void)actions_.add(debit_action(10));
  const preparation id = branch();
  const auto active = begin_action(id);
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(ledger_->row_state(id), "prepared");
  EXPECT_EQ(active->prepare(), prepare_result::prepared);
}

TEST_P(ActionsContract, FailedTryLeavesNoTrace) {
  ActionDefinition failing = debit_action(10);
  failing.on_try = [this](void* handle, const branch_info&, std::string&) {
    ledger_->add(handle, -10);
    throw std::logic_error("out of stock");
  };
  (void)actions_.add(std::move(failing));
  EXPECT_THROW((void)begin_action(branch()), std::logic_error);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(ledger_->row_state(branch()), "");
}

TEST_P(ActionsContract, ConfirmIsIdempotent) {
  (void)actions_.add(debit_action(10));
  const preparation id = branch();
  const auto active = begin_action(id);
  active->commit();
  active->commit();
  actions_.commit(id);
  EXPECT_EQ(confirmed_, 1);
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(ledger_->row_state(id), "committed");
  EXPECT_EQ(code_of([&] { actions_.rollback(id); }), "VOW-5017");
}

TEST_P(ActionsContract, CancelIsIdempotent) {
  (void)actions_.add(debit_action(10));
  const preparation id = branch();
  const auto active = begin_action(id);
  active->rollback();
  active->rollback();
  actions_.rollback(id);
  EXPECT_EQ(cancelled_, 1);
  EXPECT_EQ(ledger_->balance(), 0);
  EXPECT_EQ(ledger_->row_state(id), "cancelled");
  EXPECT_EQ(code_of([&] { actions_.commit(id); }), "VOW-5016");
}

// Fault 13.
TEST_P(ActionsContract, RejectsTryAfterEarlyCancel) {
  (void)actions_.add(debit_action(10));
  const preparation id = branch();
  actions_.rollback(id);
  EXPECT_EQ(ledger_->row_state(id), "cancelled");
  EXPECT_EQ(cancelled_, 0);
  EXPECT_THAT(thrown_text([&] { return begin_action(id); }), error_with("VOW-5012", "was cancelled before"));
  EXPECT_EQ(ledger_->balance(), 0);
}

// Fault 14.
TEST_P(ActionsContract, RejectsRetriedTryAfterCancel) {
  (void)actions_.add(debit_action(10));
  begin_action(branch(1))->rollback();
  EXPECT_THAT(thrown_text([&] { return begin_action(branch(2)); }),
              error_with("VOW-5012", "was cancelled before"));
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(ActionsContract, RetriedTryReportsExistingBranch) {
  (void)actions_.add(debit_action(10));
  const auto first = begin_action(branch(1));
  const auto cause = error_of<already_prepared>([&] { (void)begin_action(branch(2)); });
  EXPECT_EQ(cause.existing(), branch(1));
  EXPECT_EQ(cause.code(), "VOW-5012");
  first->commit();
  EXPECT_THAT(thrown_text([&] { return begin_action(branch(2)); }),
              error_with("VOW-5012", "is already committed"));
  EXPECT_EQ(ledger_->balance(), -10);
}

TEST_P(ActionsContract, IgnoresOtherPreparationOfSameBranch) {
  (void)actions_.add(debit_action(10));
  const auto active = begin_action(branch(1));
  actions_.rollback(branch(2));
  EXPECT_EQ(code_of([&] { actions_.commit(branch(2)); }), "VOW-5016");
  EXPECT_EQ(ledger_->row_state(branch(1)), "prepared");
  EXPECT_EQ(ledger_->balance(), -10);
}

TEST_P(ActionsContract, RejectsCommitOfUnknownBranch) {
  (void)actions_.add(debit_action(10));
  EXPECT_EQ(code_of([&] { actions_.commit(branch()); }), "VOW-5016");
  EXPECT_EQ(ledger_->row_state(branch()), "");
}

TEST_P(ActionsContract, RejectsTryAfterDeadline) {
  (void)actions_.add(debit_action(10));
  const preparation late = branch(1, milliseconds(-1'000));
  EXPECT_THAT(thrown_text([&] { return begin_action(late); }), error_with("VOW-5006", "database's clock"));
  actions_.rollback(late);
  EXPECT_EQ(ledger_->row_state(late), "");
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(ActionsContract, CancelsAfterDeadline) {
  (void)actions_.add(debit_action(10));
  const preparation id = branch(1, milliseconds(4'000));
  const auto active = begin_action(id);
  const std::int64_t deadline = record::row_deadline_ms(id.xid);
  std::this_thread::sleep_until(std::chrono::system_clock::time_point(milliseconds(deadline + 20)));
  active->rollback();
  EXPECT_EQ(ledger_->row_state(id), "cancelled");
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(ActionsContract, RetriesFailedConfirm) {
  bool should_fail = true;
  ActionDefinition flaky = debit_action(10);
  flaky.on_confirm = [&](void* handle, const branch_info&, std::string&) {
    ledger_->add(handle, 1'000);
    if (std::exchange(should_fail, false)) throw std::runtime_error("not now");
    ledger_->add(handle, -1'000);
    ++confirmed_;
  };
  (void)actions_.add(std::move(flaky));
  const auto active = begin_action(branch());
  EXPECT_THROW(active->commit(), std::runtime_error);
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(ledger_->row_state(branch()), "prepared");
  active->commit();
  EXPECT_EQ(ledger_->balance(), -10);
  EXPECT_EQ(confirmed_, 1);
}

TEST_P(ActionsContract, PassesPayloadFromTryToConfirm) {
  const std::string all_bytes = [] {
    std::string result;
    for (int c = 0; c < 256; ++c) result += static_cast<char>(c);
    return result + "'\\";
  }();
  std::vector<std::string> payloads;
  ActionDefinition recording = debit_action(10);
  recording.on_try = [&](void*, const branch_info&, std::string& payload) {
    payloads.push_back(payload);
    payload = all_bytes;
  };
  recording.on_confirm = [&](void*, const branch_info& info, std::string& payload) {
    payloads.push_back(payload);
    EXPECT_EQ(info.action, "take");
    EXPECT_EQ(info.id(), branch().xid + ".-branch");
  };
  (void)actions_.add(std::move(recording));
  begin_action(branch(), "thirty")->commit();
  EXPECT_THAT(payloads, ::testing::ElementsAre("thirty", all_bytes));
}

// Fault 17.
TEST_P(ActionsContract, ConcurrentCancelsRunOnce) {
  (void)actions_.add(debit_action(10));
  const auto active = begin_action(branch());
  run_on_threads(8, [&](int) { actions_.rollback(branch()); });
  EXPECT_EQ(cancelled_, 1);
  EXPECT_EQ(ledger_->balance(), 0);
}

TEST_P(ActionsContract, ConcurrentConfirmsRunOnce) {
  ActionDefinition slow = debit_action(10);
  slow.on_confirm = [this](void*, const branch_info&, std::string&) {
    ++confirmed_;
    // Give other threads time to enter, in case mutual exclusion is broken.
    const auto until = std::chrono::steady_clock::now() + milliseconds(200);
    while (confirmed_ < 2 && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  };
  (void)actions_.add(std::move(slow));
  const auto active = begin_action(branch());
  run_on_threads(8, [&](int) { actions_.commit(branch()); });
  EXPECT_EQ(confirmed_, 1);
  EXPECT_EQ(ledger_->row_state(branch()), "committed");
}

TEST_P(ActionsContract, ConcurrentEarlyCancelsLeaveOneTombstone) {
  (void)actions_.add(debit_action(10));
  run_on_threads(8, [&](int) { actions_.rollback(branch()); });
  EXPECT_EQ(ledger_->row_state(branch()), "cancelled");
  EXPECT_THAT(thrown_text([&] { return begin_action(branch()); }),
              error_with("VOW-5012", "was cancelled before"));
}

TEST_P(ActionsContract, ConcurrentTriesRunOnce) {
  (void)actions_.add(debit_action(10));
  std::atomic<int> succeeded = 0;
  run_on_threads(8, [&](int i) {
    const std::string failure =
        thrown_text([&] { return begin_action(branch(static_cast<std::uint64_t>(i) + 1)); });
    if (failure.empty()) {
      ++succeeded;
    } else {
      EXPECT_THAT(failure, error_with("VOW-5012", "was already tried"));
    }
  });
  EXPECT_EQ(succeeded, 1);
  EXPECT_EQ(ledger_->balance(), -10);
}

// Faults 5 and 6, at the database level.
TEST_P(ActionsContract, SerializesConcurrentTryAndCancel) {
  (void)actions_.add(debit_action(10));
  for (std::uint64_t round = 1; round <= 20; ++round) {
    ++sequence_;
    run_on_threads(2, [&](int i) {
      if (i == 0) return actions_.rollback(branch());
      (void)code_of([&] { return begin_action(branch()); });
    });
    // The later of the two saw the other's row, so one more rollback leaves no effect.
    actions_.rollback(branch());
    EXPECT_EQ(ledger_->row_state(branch()), "cancelled");
  }
  EXPECT_EQ(ledger_->balance(), 0);
}

// A store whose first COMMIT has an unknown outcome.
class InDoubtStore final : public record::store {
 public:
  InDoubtStore(record::store& inner, bool commits) : inner_(inner), commits_(commits) {}
  void create_table() override { inner_.create_table(); }
  void transact(const preparation& id, const transaction& work) override {
    if (std::exchange(was_in_doubt_, true)) return inner_.transact(id, work);
    try {
      inner_.transact(id, [&](void* handle, record::rows& table) {
        work(handle, table);
        if (!commits_) throw std::logic_error("simulated server-side rollback");
      });
    } catch (const std::logic_error&) {
    }
    throw error(unknown);
  }
  std::vector<row_summary> list(std::size_t limit, std::optional<std::uint32_t> cluster_id) override {
    return inner_.list(limit, cluster_id);
  }
  bool remove_expired(const expiry_scope&, const saga_filter&) override { return false; }

  static inline const error::details unknown{
      .code = "VOW-0000", .message = "lost", .remedy = "", .xid = {}, .outcome = outcome::unknown};

 private:
  record::store& inner_;
  const bool commits_;
  bool was_in_doubt_ = false;
};

TEST_P(ActionsContract, CancelsInDoubtTry) {
  for (const bool commits : {false, true}) {
    ++sequence_;
    InDoubtStore doubtful(*store_, commits);
    Actions actions(&doubtful);
    (void)actions.add(debit_action(10));
    const auto cause = error_of<rolled_back>([&] { (void)begin_action_in(actions, branch()); });
    EXPECT_EQ(cause.code(), "VOW-5019");
    EXPECT_TRUE(cause.retryable());
    EXPECT_EQ(ledger_->row_state(branch()), "cancelled");
    EXPECT_EQ(ledger_->balance(), 0);
  }
}

// The unknown outcome comes from the application's function, not from the database.
TEST_P(ActionsContract, PropagatesExceptionFromTry) {
  ActionDefinition doubtful = debit_action(10);
  doubtful.on_try = [](void*, const branch_info&, std::string&) { throw error(InDoubtStore::unknown); };
  (void)actions_.add(std::move(doubtful));
  EXPECT_EQ(code_of([&] { return begin_action(branch()); }), "VOW-0000");
  EXPECT_EQ(ledger_->row_state(branch()), "");
}

TEST_P(ActionsContract, AnotherProcessCanFinishBranch) {
  (void)actions_.add(debit_action(10));
  {
    const auto abandoned = begin_action(branch());
  }
  const auto other_store = ledger_->open(milliseconds(3'600'000));
  Actions other(&*other_store);
  EXPECT_EQ(code_of([&] { other.rollback(branch()); }), "VOW-5010");
  EXPECT_EQ(ledger_->row_state(branch()), "prepared");
  (void)other.add(debit_action(10));
  other.rollback(branch());
  EXPECT_EQ(ledger_->balance(), 0);
}

}  // namespace vow::sdk
