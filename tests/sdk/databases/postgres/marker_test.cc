// Tests the marker row of a prepared branch: its cost, its atomicity with the work, and its expiry.
#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/retrying.h"

#include "vow/client.h"

namespace vow::postgres {
namespace {

class MarkerOnPostgres : public OnPostgres {
 protected:
  [[nodiscard]] std::string markers() const { return query("select count(*) from vow_xa"); }
};

TEST_F(MarkerOnPostgres, TwoBranchesTakeEightRoundTrips) {
  query("insert into account values (1, 0), (2, 0)");
  testing::CuttingProxy proxy(server_.socket());
  const auto connect = [dsn = dsn_ + " port=" + std::to_string(proxy.port())] {
    return std::make_unique<pqxx::connection>(dsn);
  };
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::Location::memory);
  testing::InProcessCluster cluster(1, directory.path());
  client_options settings;
  settings.endpoints = cluster.addresses();
  settings.recovery_interval = std::chrono::hours(1);
  client bank(settings);
  resource east(bank, "east", connect, {.allow_non_durable = true});
  resource west(bank, "west", connect, {.allow_non_durable = true});
  // Recovery and deadlock detection add occasional requests of their own, so the minimum counts.
  int fewest = 1'000;
  for (int i = 0; i < 50; ++i) {
    const int before = proxy.requests();
    bank.run("transfer", retrying, [&](tx& txn) {
      east.enlist(txn).exec("update account set balance = balance - 1 where id = 1");
      west.enlist(txn).exec("update account set balance = balance + 1 where id = 2");
    });
    ASSERT_TRUE(eventually([&] { return prepared() == "0"; }));
    fewest = std::min(fewest, proxy.requests() - before);
  }
  EXPECT_EQ(fewest, 8);
  EXPECT_EQ(balances(), "1=-50 2=50");
}

TEST_F(MarkerOnPostgres, NeverCommitsFailedOrEndedWork) {
  adapter().records()->create_table();
  const preparation id{current_xid(), "b", 1};
  for (const bool is_one_phase : {false, true}) {
    const auto code_after = [&](const char* sql) {
      const auto branch = begin(id);
      try {
        work_of(*branch).exec(sql);
      } catch (const pqxx::data_exception&) {  // the application swallows the error
      }
      return code_of([&] { is_one_phase ? branch->commit_one_phase(id) : (void)branch->prepare(); });
    };
    EXPECT_EQ(code_after("insert into account values (1, 10); select 1 / 0"), "VOW-5216");
    for (const char* end : {"commit", "rollback", "reset all", "commit and chain",
                            "commit; begin; insert into account values (1, 10)"})
      EXPECT_EQ(code_after(end), "VOW-5217") << end;
  }
  EXPECT_EQ(prepared(), "0");
  EXPECT_EQ(balances(), "");
  EXPECT_EQ(query("select count(*) from vow_branch"), "0");
  EXPECT_EQ(markers(), "0");
}

TEST_F(MarkerOnPostgres, ListedBranchIsNeverProbed) {
  prepare(some_preparation, 1, 10);
  const auto other = open_adapter();
  other->records()->set_resource("other");
  EXPECT_TRUE(other->finish_listed(some_preparation, true));
  EXPECT_FALSE(other->finish_listed(some_preparation, true));
  EXPECT_EQ(markers(), "1");
}

TEST_F(MarkerOnPostgres, ExpiresOnlyInItsScopeAndAfterItsCommitHasFinished) {
  txn::Xid xid = txn::parse_xid(current_xid()).value();
  xid.cluster_id = 7;
  xid.begin_ms -= 7'200'000;
  const preparation id{to_string(xid), "b", 1};
  const auto deadline = static_cast<std::int64_t>(xid.deadline_ms());
  prepare(id, 1, 10)->commit();

  const auto other = open_adapter();
  other->records()->set_resource("other");
  other->records()->remove_expired_markers({.cluster_id = 7});
  adapter().records()->remove_expired_markers({.cluster_id = 8});
  adapter().records()->remove_expired_markers({.cluster_id = 7, .finished_before = deadline});
  open_adapter({.retention = std::chrono::hours(3)})->records()->remove_expired_markers({.cluster_id = 7});
  EXPECT_EQ(markers(), "1");

  adapter().records()->remove_expired_markers({.cluster_id = 7, .finished_before = deadline + 1});
  EXPECT_NO_THROW(open_adapter()->commit_prepared(id)) << "a restored coordinator repeats the commit";
  EXPECT_EQ(markers(), "0");

  ++xid.begin_ms;
  EXPECT_EQ(code_of([&] { adapter().commit_prepared({to_string(xid), "b", 1}); }), "VOW-5223");
}

TEST_F(MarkerOnPostgres, MissingPrivilegeForTheProbeFailsAtStartup) {
  query("drop role if exists no_update; create role no_update login; revoke update on vow_xa from public");
  const auto connect = connecting_to(dsn_ + " user=no_update");
  EXPECT_EQ(code_of([&] { return open(connect, {.allow_non_durable = true}); }), "VOW-5127");
}

}  // namespace
}  // namespace vow::postgres
