// Tests that a new process finishes prepared branches while another session locks Vow's tables, or waits to.
#include <algorithm>
#include <future>

#include <gtest/gtest.h>

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/databases.h"

namespace vow::sdk {
namespace {

class LockedTables : public ClusterFixture {
 protected:
  LockedTables() { settings_.recovery_age = std::chrono::milliseconds(0); }

  // Leaves a prepared branch that has not voted, as a process that was killed does. Returns its database.
  template <class Database>
  std::unique_ptr<database> leave_branch(const Database& in) {
    client dying(options());
    std::unique_ptr<database> db = in.open();
    db->records()->create_table();

    const tx txn = dying.begin("change");
    orphan_ = {txn.xid(), "b", 1};
    const auto orphan = db->begin({.id = orphan_, .deadline = txn.deadline()});
    EXPECT_EQ(orphan->prepare(), prepare_result::prepared);
    return db;
  }
  [[nodiscard]] bool is_finished_in(database& db) const {
    return std::ranges::none_of(db.list_prepared(), [&](const auto& listed) { return listed.id == orphan_; });
  }

  preparation orphan_;
  client_options settings_ = options();
};

TEST_F(LockedTables, VacuumFullInPostgresFinishes) {
  const InPostgres in;
  const auto db = leave_branch(in);
  const auto maintenance = in.connect()();
  auto vacuum = std::async(std::launch::async, [&] {
    pqxx::nontransaction work(*maintenance);
    work.exec("set lock_timeout = '50s'");
    work.exec("vacuum full vow_xa");
  });
  ASSERT_TRUE(
      eventually([&] { return in.outside("select count(*) from pg_locks where not granted") == "1"; }));

  client restarted(settings_);
  const auto prices = in.serve(restarted);
  EXPECT_NO_THROW(vacuum.get());
  EXPECT_TRUE(is_finished_in(*db));
}

TEST_F(LockedTables, OptimizeTableInMariadbFinishes) {
  const InMariadb in;
  const auto db = leave_branch(in);
  const mysql::connection maintenance(in.connect()());
  auto optimize = std::async(std::launch::async, [&] {
    mysql::run(maintenance.get(), "set lock_wait_timeout = 50, innodb_lock_wait_timeout = 50");
    mysql::run(maintenance.get(), "optimize table vow_xa");
  });
  ASSERT_TRUE(
      eventually([&] { return dynamic_cast<sql::Store&>(*db->records()).is_locked(sql::marker_schema); }));

  client restarted(settings_);
  const auto prices = in.serve(restarted);
  EXPECT_NO_THROW(optimize.get());
  EXPECT_TRUE(eventually([&] { return is_finished_in(*db); }));
}

TEST_F(LockedTables, ScanInPostgresFinishesBranchesBeforeItReadsATable) {
  const InPostgres in;
  const auto db = leave_branch(in);
  const auto maintenance = in.connect()();
  pqxx::work holder(*maintenance);
  holder.exec("lock table vow_branch");

  client restarted(settings_);
  const auto prices = in.serve(restarted);
  EXPECT_TRUE(eventually([&] { return is_finished_in(*db); }));
  holder.abort();
}

}  // namespace
}  // namespace vow::sdk
