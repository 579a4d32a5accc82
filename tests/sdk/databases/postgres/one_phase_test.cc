// Tests one-phase commit, whose outcome is recorded in vow_branch.
#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::postgres {
namespace {

class OnePhase : public OnPostgres {
 protected:
  OnePhase() { adapter().records()->create_table(); }
  std::unique_ptr<branch> active_branch() {
    auto branch = begin(id_);
    work_of(*branch).exec("insert into account values (1, 10)");
    return branch;
  }
  [[nodiscard]] std::string row() const {
    return query("select state from vow_branch where xid = '" + id_.xid + "'");
  }
  // Terminates the backends that match the condition.
  void kill(const std::string& condition) const {
    query("select pg_terminate_backend(pid) from pg_stat_activity where " + condition);
  }

  const preparation id_{current_xid(), "b", 1};
};

TEST_F(OnePhase, CommitsWithRowAndWithoutPrepare) {
  const auto branch = active_branch();
  branch->commit_one_phase(id_);
  EXPECT_EQ(balances(), "1=10");
  EXPECT_EQ(row(), "committed");
  EXPECT_EQ(prepared(), "0");
}

TEST_F(OnePhase, ReadOnlyLeavesNoRow) {
  const auto branch = begin_reader(id_);
  work_of(*branch).exec("select * from account");
  branch->commit_one_phase(id_);
  EXPECT_EQ(row(), "");
}

TEST_F(OnePhase, FallsBackToPrepareWithoutTable) {
  query("drop table vow_branch");
  adapter().records()->detect_table();
  const auto branch = active_branch();
  EXPECT_FALSE(branch->can_commit_one_phase());
  EXPECT_EQ(branch->prepare(), prepare_result::prepared);
}

TEST_F(OnePhase, DeferredViolationLeavesNothing) {
  query("create table pair (id int primary key, other int references pair deferrable initially deferred)");
  const auto branch = begin(id_);
  work_of(*branch).exec("insert into pair values (1, 2)");
  EXPECT_EQ(code_of([&] { branch->commit_one_phase(id_); }), "VOW-5216");
  EXPECT_EQ(row(), "");
  EXPECT_EQ(query("select count(*) from pair"), "0");
}

TEST_F(OnePhase, KilledSessionLeavesNothing) {
  const auto branch = active_branch();
  kill("state = 'idle in transaction' and datname = current_database()");
  EXPECT_THAT(thrown_text([&] { branch->commit_one_phase(id_); }), error_with("VOW-5230", "was lost"));
  EXPECT_EQ(balances(), "");
  EXPECT_EQ(row(), "");
}

TEST_F(OnePhase, RejectsCommitAfterDeadline) {
  preparation late = id_;
  late.xid = "00000000060r1rtcqgs000001000000u0001g002";
  const auto branch = begin(late);
  work_of(*branch).exec("insert into account values (1, 10)");
  EXPECT_THAT(thrown_text([&] { branch->commit_one_phase(late); }),
              error_with("VOW-5006", "database's clock"));
  EXPECT_EQ(balances(), "");
}

TEST_F(OnePhase, WorksUnderUnprivilegedRole) {
  query("create role seller");
  query("grant all on account to seller");
  const auto branch = begin(id_);
  work_of(*branch).exec("set role seller; insert into account values (1, 10)");
  branch->commit_one_phase(id_);
  EXPECT_EQ(row(), "committed");
  query("drop owned by seller; drop role seller");
}

TEST_F(OnePhase, ResolvesLostCommitResponse) {
  const auto branch = active_branch();
  block_commits();
  bool is_committed = false;
  {
    std::jthread committing([&] { branch->commit_one_phase(id_), is_committed = true; });
    EXPECT_TRUE(eventually([&] { return waits("SyncRep"); }));
    query("alter system reset synchronous_standby_names");
    kill("wait_event = 'SyncRep'");
    query("select pg_reload_conf()");
  }
  EXPECT_TRUE(is_committed);
  EXPECT_EQ(balances(), "1=10");
  EXPECT_EQ(row(), "committed");
}

// The row may be visible only because its own wait for the standby was cancelled.
TEST_F(OnePhase, AnotherProcessReportsCommitOnlyOnceReplicated) {
  active_branch()->commit_one_phase(id_);
  const auto other = open_adapter();
  block_commits();

  auto lookup =
      std::async(std::launch::async, [&] { return other->records()->has_committed_branch(id_.xid); });
  const auto is_over = [&] { return lookup.wait_for(milliseconds(0)) == std::future_status::ready; };
  EXPECT_TRUE(eventually([&] { return waits("SyncRep") || is_over(); }));
  query("select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'");
  EXPECT_THROW((void)lookup.get(), error);

  set_standby("");
  EXPECT_TRUE(other->records()->has_committed_branch(id_.xid));
}

TEST_F(OnePhase, ReportsUnknownOutcomeWhenServerIsDown) {
  options impatient;
  impatient.in_doubt_timeout = milliseconds(50);
  adapter_ = open_adapter(impatient);
  adapter().records()->create_table();
  const auto branch = active_branch();
  block_commits();
  std::string code;
  {
    std::jthread committing([&] { code = code_of([&] { branch->commit_one_phase(id_); }); });
    EXPECT_TRUE(eventually([&] { return waits("SyncRep"); }));
    server_.kill();
  }
  EXPECT_EQ(code, "VOW-5228");
  server_.start(default_settings());
  query("alter system reset synchronous_standby_names");
  query("select pg_reload_conf()");
  EXPECT_EQ(record::resolve_one_phase(*adapter().records(), id_), outcome::committed);
  EXPECT_EQ(balances(), "1=10");
}

}  // namespace
}  // namespace vow::postgres
