// Tests that a server without prepared transactions rejects only the branches that must be prepared.
#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/support/in_process_cluster.h"

#include "vow/client.h"

namespace vow::postgres {
namespace {

class WithoutPreparedTransactions : public OnPostgres {
 protected:
  WithoutPreparedTransactions() { server_.restart({.max_prepared = 0, .fsync = false}); }
  ~WithoutPreparedTransactions() override { server_.restart(default_settings()); }

  client_options app_options() {
    client_options settings;
    settings.endpoints = cluster_.addresses();
    settings.coordinator_timeout = std::chrono::minutes(1);
    return settings;
  }
  std::unique_ptr<resource> serve(const std::string& dsn) {
    const auto connect = [dsn] { return std::make_unique<pqxx::connection>(dsn); };
    auto served = std::make_unique<resource>(app_, "accounts", connect, options{.allow_non_durable = true});
    (void)app_.begin("connect");
    return served;
  }
  // Runs a transaction that needs a prepare, because it reveals its xid.
  void run_in_two_phases(resource& accounts) {
    app_.run("open", [&](tx& txn) {
      (void)txn.xid();
      accounts.enlist(txn).exec("insert into account values (1, 10)");
      has_worked_ = true;
    });
  }

  const testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  testing::InProcessCluster cluster_{1, directory_.path()};
  client app_{app_options()};
  bool has_worked_ = false;
};

TEST_F(WithoutPreparedTransactions, OneBranchCommitsWithItsMessagesAndFence) {
  const auto accounts = serve(dsn_);
  app_.run("open", [&](tx& txn) {
    accounts->fence(txn, "job", 7);
    EXPECT_TRUE(accounts->once(txn, "bank", "1"));
    accounts->enlist(txn).exec("insert into account values (1, 10)");
    accounts->publish(txn, "opened", "1", "");
  });
  EXPECT_EQ(balances(), "1=10");
  EXPECT_EQ(query("select count(*) from vow_outbox"), "1");
}

TEST_F(WithoutPreparedTransactions, ActionCommits) {
  const auto accounts = serve(dsn_);
  const auto run_sql = [](const char* statement) {
    return [statement](pqxx::dbtransaction& db, const branch_info&, std::string&) { db.exec(statement); };
  };
  const action deposit =
      accounts->tcc("deposit", run_sql("insert into account values (1, 0)"),
                    run_sql("update account set balance = 10"), run_sql("delete from account"));

  app_.run("open", [&](tx& txn) { deposit(txn, ""); });
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(WithoutPreparedTransactions, EnlistmentFailsUntilTheSettingIsChanged) {
  const auto accounts = serve(dsn_);
  EXPECT_THAT(thrown_text([&] { run_in_two_phases(*accounts); }),
              error_with("VOW-5110", "alter system set max_prepared_transactions"));
  EXPECT_FALSE(has_worked_);

  server_.restart(default_settings());
  run_in_two_phases(*accounts);
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(WithoutPreparedTransactions, RoleThatCannotListThemPreparesNone) {
  server_.restart(default_settings());
  query("create role unlisted login; grant create on schema public to unlisted");
  query("revoke select on pg_catalog.pg_prepared_xacts from public");
  const auto opened = open(connecting_to(dsn_ + " user=unlisted"), {.allow_non_durable = true});
  auto& owner = static_cast<Server&>(*opened);

  EXPECT_TRUE(owner.list_prepared().empty()) << "a scan must not fail";
  const auto rejected = begin_on(owner, some_preparation);
  EXPECT_THAT(thrown_text([&] { return rejected->prepare(); }), error_with("VOW-5110", "pg_prepared_xacts"));
  rejected->rollback();
  EXPECT_EQ(prepared(), "0");
}

}  // namespace
}  // namespace vow::postgres
