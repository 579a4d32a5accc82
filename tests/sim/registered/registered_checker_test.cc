#include "tests/sim/registered/registered_checker.h"

#include <gtest/gtest.h>

#include "common/base/bug_injection.h"
#include "tests/sim/coordinator/test_helpers.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

class RegisteredCheckerTest : public ::testing::Test {
 protected:
  RegisteredCheckerTest() {
    apply(txn::BeginEpoch{.term = test::term, .epoch = test::xid_of().epoch});
    apply(registered::Record(registered::Open{.timestamp_ms = xid.begin_ms, .xid = xid}));
  }
  ~RegisteredCheckerTest() override { bugs::active = nullptr; }

  static txn::Xid registered_xid(std::uint32_t sequence) {
    txn::Xid result = test::xid_of(sequence);
    result.session |= txn::Xid::registered_bit;
    return result;
  }
  void apply(const machine::Command& command, Term term = test::term) {
    checker.apply({Index(++index_), term}, command);
  }
  // Registers an AT branch that locks `rows`.
  void add_branch(std::uint64_t id) {
    apply(registered::Record(
        registered::Register{.xid = xid, .branch_id = id, .resource = "r", .row_hashes = rows}));
  }
  void add_xa_branch(std::uint64_t id) {
    apply(registered::Record(registered::Register{
        .xid = xid, .branch_id = id, .protocol = registered::Protocol::xa, .resource = "r"}));
  }
  void report_failure(std::uint64_t id) {
    apply(registered::Record(
        registered::UpdateBranch{.xid = xid, .branch_id = id, .withdrawal = registered::Withdrawal::failed}));
  }
  void conclude(bool commit, std::uint64_t timestamp_ms = 0) {
    apply(
        registered::Record(registered::Conclude{.timestamp_ms = timestamp_ms, .xid = xid, .commit = commit}));
  }

  const txn::Xid xid = registered_xid(1);
  const std::vector<registered::RowHash> rows{registered::RowHash{1, 2}};
  World world{draw_options(1), nullptr};
  OutcomeChecker outcomes{world, test::identity};
  RegisteredChecker checker{world, outcomes, test::identity, {}};

 private:
  std::uint64_t index_ = 0;
};

TEST_F(RegisteredCheckerTest, ResponsesRequireAppliedRecords) {
  EXPECT_NO_THROW(checker.check_begun(xid));
  EXPECT_THROW(checker.check_begun(registered_xid(2)), Violation);
  EXPECT_THROW(checker.check_registered({xid, 1}), Violation);
  add_branch(1);
  EXPECT_NO_THROW(checker.check_registered({xid, 1}));
  EXPECT_THROW(checker.check_voted({xid, test::preparation("a")}), Violation);
  const registered::UpdateBranch update{.xid = xid, .branch_id = 1, .data = "new"};
  EXPECT_THROW(checker.check_updated(update), Violation);
  apply(registered::Record(update));
  EXPECT_NO_THROW(checker.check_updated(update));
  EXPECT_THROW(checker.check_outcome(xid, false, false), Violation);
  conclude(false);
  EXPECT_NO_THROW(checker.check_outcome(xid, false, false));
  EXPECT_THROW(checker.check_outcome(xid, true, false), Violation);
  EXPECT_THROW(checker.check_outcome(xid, false, true), Violation);
}

TEST_F(RegisteredCheckerTest, LockQueryMayMissOnlyConcurrentLocks) {
  const std::uint64_t before = checker.now();
  add_branch(1);
  EXPECT_NO_THROW(checker.check_free(rows, {}, before));
  EXPECT_NO_THROW(checker.check_free(rows, xid, checker.now()));
  EXPECT_THROW(checker.check_free(rows, {}, checker.now()), Violation);
  conclude(true);
  EXPECT_NO_THROW(checker.check_free(rows, {}, checker.now()));
  EXPECT_NE(outcomes.decision(xid), nullptr);
}

TEST_F(RegisteredCheckerTest, CommandsMatchConclusionAndOrder) {
  add_branch(1);
  add_branch(2);
  EXPECT_THROW(checker.check_command({xid, 2}, false, ""), Violation);
  conclude(false);
  EXPECT_NO_THROW(checker.check_command({xid, 2}, false, ""));
  EXPECT_THROW(checker.check_command({xid, 2}, true, ""), Violation);
  EXPECT_THROW(checker.check_command({xid, 2}, false, "other"), Violation);
  EXPECT_THROW(checker.check_command({xid, 1}, false, ""), Violation);
  checker.record_done({xid, 2});
  EXPECT_NO_THROW(checker.check_command({xid, 1}, false, ""));
  EXPECT_NO_THROW(checker.check_route({xid, 1}, "other", "r"));
  EXPECT_THROW(checker.check_route({xid, 1}, "", "other"), Violation);
}

TEST_F(RegisteredCheckerTest, ReleaseAndFinishRequireFinishedBranches) {
  add_branch(1);
  conclude(false);
  EXPECT_THROW(apply(registered::Record(registered::ReleaseRows{.xid = xid})), Violation);
  EXPECT_THROW(apply(txn::Finish{0, {xid}}), Violation);
}

TEST_F(RegisteredCheckerTest, UnknownXaBranchFinishesOnlyAfterItsOwnReport) {
  add_xa_branch(1);
  conclude(false);
  checker.record_unknown({xid, 1});
  EXPECT_THROW(apply(txn::Finish{0, {xid}}), Violation);
}

TEST_F(RegisteredCheckerTest, XaBranchThatFailsAfterARollbackFinishesAsUnknown) {
  add_xa_branch(1);
  conclude(false);
  report_failure(1);
  checker.record_unknown({xid, 1});
  EXPECT_NO_THROW(apply(txn::Finish{0, {xid}}));
}

TEST_F(RegisteredCheckerTest, XaBranchThatFailsAfterACommitStaysPending) {
  add_xa_branch(1);
  conclude(true);
  report_failure(1);
  checker.record_unknown({xid, 1});
  EXPECT_THROW(apply(txn::Finish{0, {xid}}), Violation);
}

TEST_F(RegisteredCheckerTest, DetectsOpenInAnotherTerm) {
  bugs::active = "open_applies_in_any_term";
  EXPECT_THROW(apply(registered::Record(registered::Open{.xid = registered_xid(2)}), test::term.next()),
               Violation);
}

TEST_F(RegisteredCheckerTest, DetectsCommitAfterDeadline) {
  bugs::active = "commit_ignores_deadline";
  EXPECT_THROW(conclude(true, xid.deadline_ms()), Violation);
}

TEST_F(RegisteredCheckerTest, DetectsChangedOutcome) {
  bugs::active = "last_conclude_wins";
  add_branch(1);
  conclude(true);
  EXPECT_THROW(conclude(false), Violation);
}

}  // namespace
}  // namespace vow::sim::coordinator
