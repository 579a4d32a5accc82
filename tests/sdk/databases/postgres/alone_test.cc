// Tests one-phase commit, whose outcome is recorded in vow_branch.
#include "tests/sdk/databases/postgres/fixture.h"

namespace vow::postgres {
namespace {

class Alone : public OnPostgres {
 protected:
  Alone() { on().records()->make(); }
  std::unique_ptr<branch> at_work() {
    auto branch = begin(as_);
    work_of(*branch).exec("insert into account values (1, 10)");
    return branch;
  }
  [[nodiscard]] std::string row() const {
    return ask("select state from vow_branch where xid = '" + as_.xid + "'");
  }
  // Terminates the backends that match the condition.
  void kill(const std::string& where) const {
    ask("select pg_terminate_backend(pid) from pg_stat_activity where " + where);
  }

  const preparation as_{xid_of_now(), "b", 1};
};

TEST_F(Alone, CommitsWithRowAndWithoutPrepare) {
  const auto branch = at_work();
  branch->commit_alone(as_);
  EXPECT_EQ(balances(), "1=10");
  EXPECT_EQ(row(), "committed");
  EXPECT_EQ(prepared(), "0");
}

TEST_F(Alone, ReadOnlyLeavesNoRow) {
  const auto branch = begin(as_);
  work_of(*branch).exec("select * from account");
  branch->commit_alone(as_);
  EXPECT_EQ(row(), "");
}

TEST_F(Alone, FallsBackToPrepareWithoutTable) {
  ask("drop table vow_branch");
  on().records()->look_for_table();
  const auto branch = at_work();
  EXPECT_FALSE(branch->can_commit_alone());
  EXPECT_EQ(branch->prepare(), ballot::prepared);
}

TEST_F(Alone, DeferredViolationLeavesNothing) {
  ask("create table pair (id int primary key, other int references pair deferrable initially deferred)");
  const auto branch = begin(as_);
  work_of(*branch).exec("insert into pair values (1, 2)");
  EXPECT_EQ(code_of([&] { branch->commit_alone(as_); }), "VOW-5216");
  EXPECT_EQ(row(), "");
  EXPECT_EQ(ask("select count(*) from pair"), "0");
}

TEST_F(Alone, KilledSessionLeavesNothing) {
  const auto branch = at_work();
  kill("state = 'idle in transaction' and datname = current_database()");
  EXPECT_EQ(code_of([&] { branch->commit_alone(as_); }), "VOW-5218");
  EXPECT_EQ(balances(), "");
  EXPECT_EQ(row(), "");
}

TEST_F(Alone, RejectsCommitAfterDeadline) {
  preparation late = as_;
  late.xid = "00000008000000c1m3nqpl1o0000000u0001g002";
  const auto branch = begin(late);
  work_of(*branch).exec("insert into account values (1, 10)");
  EXPECT_EQ(code_of([&] { branch->commit_alone(late); }), "VOW-5227");
  EXPECT_EQ(balances(), "");
}

TEST_F(Alone, WorksUnderUnprivilegedRole) {
  ask("create role seller");
  ask("grant all on account to seller");
  const auto branch = begin(as_);
  work_of(*branch).exec("set role seller; insert into account values (1, 10)");
  branch->commit_alone(as_);
  EXPECT_EQ(row(), "committed");
  ask("drop owned by seller; drop role seller");
}

TEST_F(Alone, ResolvesLostCommitResponse) {
  const auto branch = at_work();
  wait_for_nobody();
  bool is_committed = false;
  {
    std::jthread committing([&] { branch->commit_alone(as_), is_committed = true; });
    EXPECT_TRUE(comes_true([&] { return waits("SyncRep"); }));
    ask("alter system reset synchronous_standby_names");
    kill("wait_event = 'SyncRep'");
    ask("select pg_reload_conf()");
  }
  EXPECT_TRUE(is_committed);
  EXPECT_EQ(balances(), "1=10");
  EXPECT_EQ(row(), "committed");
}

TEST_F(Alone, ReportsUnknownOutcomeWhenServerIsDown) {
  options impatient;
  impatient.doubt_timeout = milliseconds(50);
  served_ = another(impatient);
  on().records()->make();
  const auto branch = at_work();
  wait_for_nobody();
  std::string code;
  {
    std::jthread committing([&] { code = code_of([&] { branch->commit_alone(as_); }); });
    EXPECT_TRUE(comes_true([&] { return waits("SyncRep"); }));
    server_.kill();
  }
  EXPECT_EQ(code, "VOW-5228");
  server_.start(usual());
  ask("alter system reset synchronous_standby_names");
  ask("select pg_reload_conf()");
  EXPECT_EQ(record::settle_alone(*on().records(), as_), outcome::committed);
  EXPECT_EQ(balances(), "1=10");
}

}  // namespace
}  // namespace vow::postgres
