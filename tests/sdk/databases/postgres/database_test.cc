// Tests listing and finishing branches by name, as recovery does.

#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::postgres {
namespace {

using NamesOnPostgres = OnPostgres;

TEST_F(NamesOnPostgres, CommitAndRollbackAreIdempotent) {
  const preparation committed = some_preparation;
  prepare(committed, 1, 10);
  const preparation aborted = preparation_of("b");
  prepare(aborted, 2, 20);
  for (int i = 0; i < 2; ++i) {
    open_adapter()->commit_prepared(committed);
    open_adapter()->rollback_prepared(aborted);
    EXPECT_EQ(balances(), "1=10");
  }
  EXPECT_NO_THROW(adapter().rollback_prepared(preparation_of("never_was")));
}

TEST_F(NamesOnPostgres, CommitSucceedsAfterCommitByOtherProcess) {
  const auto branch = prepare(some_preparation, 1, 10);
  open_adapter()->commit_prepared(some_preparation);
  EXPECT_NO_THROW(branch->commit());
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(NamesOnPostgres, DetectsManualRollback) {
  const auto branch = prepare(some_preparation, 1, 10);
  query("rollback prepared '" + some_preparation.name() + "'");
  EXPECT_EQ(code_of([&] { branch->commit(); }), "VOW-5223");
  server_.restart(default_settings());
  EXPECT_EQ(code_of([&] { open_adapter()->commit_prepared(some_preparation); }), "VOW-5223");
  EXPECT_NO_THROW(branch->rollback());
}

TEST_F(NamesOnPostgres, DetectsManualCommit) {
  const auto branch = prepare(some_preparation, 1, 10);
  query("commit prepared '" + some_preparation.name() + "'");
  EXPECT_EQ(code_of([&] { branch->rollback(); }), "VOW-5222");
  EXPECT_EQ(code_of([&] { open_adapter()->rollback_prepared(some_preparation); }), "VOW-5222");
}

TEST_F(NamesOnPostgres, MissingOnOtherServerIsUnknown) {
  const testing::PostgresServer restored(default_settings());
  std::string now = dsn_;
  // Changing `now` redirects new connections, like a failover.
  Server moved(adapt([&] { return std::make_unique<pqxx::connection>(now); }), {});
  const auto branch = begin_on(moved, some_preparation);
  work_of(*branch).exec("insert into account values (1, 10)");
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  moved.connections().drop_idle();
  now = restored.dsn();
  EXPECT_THAT(thrown_text([&] { branch->commit(); }), error_with("VOW-5221", "or its response was lost"))
      << "the other server has no vow_xa";
  moved.records()->create(sql::marker_schema);
  EXPECT_EQ(code_of([&] { branch->commit(); }), "VOW-5223");
  moved.connections().drop_idle();
  now = dsn_;
  EXPECT_NO_THROW(branch->commit());
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(NamesOnPostgres, DistinguishesLostAndCommittedBranchesAfterFailover) {
  const testing::PostgresServer primary(default_settings());
  std::string now = primary.dsn();
  Server moved(adapt([&] { return std::make_unique<pqxx::connection>(now); }), {});
  const auto prepared_as = [&](const std::string& branch) {
    auto created = begin_on(moved, preparation_of(branch));
    work_of(*created).exec("create table " + branch + " (a int)");
    EXPECT_EQ(created->prepare(), prepare_result::prepared);
    return created;
  };
  const auto arrived = prepared_as("arrived");
  prepared_as("committed")->commit();
  auto standby = testing::PostgresServer::standby_of(primary);
  const auto lost = prepared_as("lost");
  const auto aborted = prepared_as("undone");
  moved.connections().drop_idle();
  now = standby.dsn();
  EXPECT_THAT(thrown_text([&] { return moved.connections().acquire_for_action(); }),
              error_with("VOW-5230", "connecting to PostgreSQL"))
      << "sessions on a standby must be rejected";
  standby.promote();
  EXPECT_EQ(code_of([&] { lost->commit(); }), "VOW-5223");
  Server begun_later(connecting_to(now), {});
  EXPECT_EQ(code_of([&] { begun_later.commit_prepared(preparation_of("lost")); }), "VOW-5223");
  EXPECT_NO_THROW(begun_later.commit_prepared(preparation_of("committed")));
  EXPECT_NO_THROW(arrived->commit());
  EXPECT_NO_THROW(aborted->rollback()) << "a lost branch counts as rolled back";
}

TEST_F(NamesOnPostgres, ReportsWrongDatabase) {
  const auto branch = prepare(some_preparation, 1, 10);
  Server wrong(connecting_to(server_.dsn(server_.new_database())), {});
  EXPECT_THAT(thrown_text([&] { wrong.commit_prepared(some_preparation); }),
              error_with("VOW-5112", "failed in this database"));
  EXPECT_TRUE(wrong.list_prepared().empty());
  branch->commit();
}

TEST_F(NamesOnPostgres, ReportsWrongRole) {
  const auto branch = prepare(some_preparation, 1, 10);
  query("drop role if exists stranger; create role stranger login");
  Server stranger(connecting_to(dsn_ + " options='-c role=stranger'"), {});
  EXPECT_THAT(thrown_text([&] { stranger.commit_prepared(some_preparation); }),
              error_with("VOW-5112", "is not permitted"));
  branch->commit();
}

TEST_F(NamesOnPostgres, ListsOnlyValidNamesWithAge) {
  const auto ours = prepare(some_preparation, 1, 10);
  auto other_cluster = preparation_of("b", 2);
  other_cluster.xid[0] = '3';
  const auto theirs = prepare(other_cluster, 2, 20);
  for (const char* name : {"order-7", "vow.", "vow.short.b.00000001", "VOW.x"})
    query(std::string("begin; lock table account in row share mode; prepare transaction '") + name + "'");
  const auto found = adapter().list_prepared();
  ASSERT_EQ(found.size(), 2u);  // the coordinator determines which cluster owns them
  EXPECT_EQ(found[0].id, some_preparation);
  EXPECT_EQ(found[1].id, other_cluster);
  EXPECT_GE(found[0].age, found[1].age);
  EXPECT_LT(found[0].age, std::chrono::minutes(1));
  ASSERT_TRUE(eventually([&] { return adapter().list_prepared()[1].age > milliseconds(20); }));
  ours->commit();
  EXPECT_EQ(prepared(), "5");
}

TEST_F(NamesOnPostgres, RecoveryLockIsExclusive) {
  const auto other = open_adapter();
  int runs = 0;
  EXPECT_TRUE(adapter().try_run_exclusive([&] {
    ++runs;
    EXPECT_FALSE(other->try_run_exclusive([&] { ++runs; }));
  }));
  EXPECT_EQ(runs, 1);
  EXPECT_TRUE(eventually([&] { return other->try_run_exclusive([&] { ++runs; }); }));
  EXPECT_EQ(runs, 2);
}

TEST_F(NamesOnPostgres, RecoveryLockIsReleasedOnException) {
  EXPECT_THROW((void)adapter().try_run_exclusive([] { throw std::runtime_error("task"); }),
               std::runtime_error);
  EXPECT_TRUE(adapter().try_run_exclusive([] {})) << "the lock must be released immediately";
}

}  // namespace
}  // namespace vow::postgres
