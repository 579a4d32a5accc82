// Tests that work that cannot be prepared is rolled back with a descriptive error.
#include "tests/sdk/databases/postgres/fixture.h"

namespace vow::postgres {
namespace {

using ::testing::HasSubstr;

class RefusalOnPostgres : public OnPostgres {
 protected:
  // Expects prepare() to throw the given error after `sql`, and the work to be rolled back.
  void expect_refused(const std::string& sql, const std::string& code, const std::string& hint,
                      bool retryable) {
    SCOPED_TRACE(sql);
    auto branch = begin(preparation_of("b"));
    work_of(*branch).exec("insert into account values (1, 10)");
    work_of(*branch).exec(sql);
    try {
      (void)branch->prepare();
      ADD_FAILURE() << "it was prepared";
    } catch (const error& why) {
      EXPECT_EQ(why.code(), code) << why.what();
      EXPECT_THAT(why.hint(), HasSubstr(hint));
      EXPECT_EQ(why.retryable(), retryable);
      EXPECT_EQ(why.xid(), preparation_of("b").xid);
    }
    branch->rollback();
    EXPECT_EQ(balances(), "");
    EXPECT_EQ(prepared(), "0");
    EXPECT_EQ(on().idle(), 0u) << "a session that failed is not used again";
  }
};

TEST_F(RefusalOnPostgres, NamesUnsupportedFeature) {
  expect_refused("create temporary table t (a int)", "VOW-5214", "replace the temporary table", false);
  expect_refused("notify n", "VOW-5214", "run NOTIFY", false);
  expect_refused("listen n", "VOW-5214", "run NOTIFY, LISTEN", false);
  expect_refused("declare c cursor with hold for select 1", "VOW-5214", "close the cursor WITH HOLD",
                 false);
  expect_refused("select pg_export_snapshot()", "VOW-5214", "export the snapshot", false);
}

TEST_F(RefusalOnPostgres, DeferredConstraintFailsPrepare) {
  ask("create table owner (id int primary key); create table pet (owner int references owner "
      "deferrable initially deferred)");
  expect_refused("insert into pet values (9)", "VOW-5216", "deferred constraint", false);
}

TEST_F(RefusalOnPostgres, FailedWorkIsNeverPrepared) {
  auto branch = begin(preparation_of("b"));
  work_of(*branch).exec("insert into account values (1, 10)");
  EXPECT_ANY_THROW(work_of(*branch).exec("select 1 / 0"));
  // PREPARE TRANSACTION would silently roll back here.
  EXPECT_EQ(code_of([&] { return branch->prepare(); }), "VOW-5216");
  EXPECT_EQ(prepared(), "0");
}

TEST_F(RefusalOnPostgres, DetectsWorkThatEndsTransaction) {
  for (const char* end : {"commit", "rollback", "commit; begin", "rollback; begin"}) {
    SCOPED_TRACE(end);
    auto branch = begin(preparation_of("b"));
    work_of(*branch).exec(end);
    work_of(*branch).exec("select count(*) from account");
    EXPECT_EQ(code_of([&] { return branch->prepare(); }), "VOW-5217");
    EXPECT_EQ(prepared(), "0");
  }
}

TEST_F(RefusalOnPostgres, NeverReconnectsInsideBranch) {
  auto branch = begin(preparation_of("b"));
  const std::string backend = work_of(*branch).exec("select pg_backend_pid()")[0][0].as<std::string>();
  ask("select pg_terminate_backend(" + backend + ")");
  try {
    work_of(*branch).exec("insert into account values (1, 10)");
    ADD_FAILURE();
  } catch (const std::exception& why) {
    EXPECT_TRUE(branch->is_transient(why)) << why.what();
  }
  EXPECT_ANY_THROW(work_of(*branch).exec("insert into account values (2, 20)"));
  EXPECT_EQ(code_of([&] { return branch->prepare(); }), "VOW-5218");
  EXPECT_EQ(balances(), "");
}

TEST_F(RefusalOnPostgres, ReportsDisabledPreparedTransactions) {
  server_.restart({.prepared_max = 0});
  expect_refused("select 1", "VOW-5111", "max_prepared_transactions", false);
  server_.restart(usual());
}

TEST_F(RefusalOnPostgres, ReadOnlyDatabaseKeepsPreparedBranch) {
  const auto vowed = prepare(preparation_of("a"), 2, 20);
  ask("do $$ begin execute format('alter database %I set default_transaction_read_only = on', "
      "current_database()); end $$");
  on().drop_idle();  // open sessions keep the old setting
  auto branch = begin(preparation_of("b"));
  try {
    work_of(*branch).exec("insert into account values (1, 10)");
    ADD_FAILURE() << "it was written";
  } catch (const std::exception& why) {
    EXPECT_THAT(why.what(), HasSubstr("read-only"));
    EXPECT_FALSE(branch->is_transient(why)) << "a retry cannot succeed";
  }
  branch->rollback();
  vowed->commit();
  EXPECT_EQ(balances(), "2=20");
}

TEST_F(RefusalOnPostgres, PreparedLimitIsRetryable) {
  server_.restart({.prepared_max = 1});
  const auto first = prepare(preparation_of("a"), 2, 20);
  auto second = begin(preparation_of("b"));
  work_of(*second).exec("insert into account values (1, 10)");
  try {
    (void)second->prepare();
    ADD_FAILURE();
  } catch (const error& why) {
    EXPECT_EQ(why.code(), "VOW-5215") << why.what();
    EXPECT_TRUE(why.retryable());
  }
  first->commit();
  EXPECT_EQ(balances(), "2=20");
  server_.restart(usual());
}

TEST_F(RefusalOnPostgres, SessionLockEndsWithBranch) {
  auto branch = begin(preparation_of("b"));
  work_of(*branch).exec("select pg_advisory_lock(7), pg_advisory_xact_lock(7)");
  work_of(*branch).exec("insert into account values (1, 10)");
  EXPECT_EQ(branch->prepare(), ballot::prepared);
  branch->commit();
  EXPECT_EQ(ask("select pg_try_advisory_lock(7)"), "t");
}

}  // namespace
}  // namespace vow::postgres
