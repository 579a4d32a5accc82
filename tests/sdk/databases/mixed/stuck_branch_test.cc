// Tests that the status reports the branches that recovery cannot finish, and only while they are stuck.
#include <atomic>
#include <memory>
#include <optional>

#include <gmock/gmock.h>

#include "common/types/xid.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/postgres_server.h"

#include "vow/postgres.h"

namespace vow::sdk {
namespace {

using ::testing::HasSubstr;

class StuckBranch : public ClusterFixture {
 protected:
  client_options service_options() {
    client_options all = options("orders");
    all.recovery_age = std::chrono::milliseconds(0);
    all.log = [this](log_level, std::string_view line) {
      if (line.find("unknown cluster") != std::string_view::npos) logged_unknown_cluster_ = true;
    };
    return all;
  }
  std::vector<wire::Finding> findings() {
    std::vector<wire::Finding> all;
    cluster_.on_loop([&](services::Coordinator& coordinator) {
      coordinator.status().await_status({}, [&](const auto& status) { all = status->findings; });
    });
    return all;
  }
  // Waits for a finding of this kind whose error and message contain `text`.
  wire::Finding await_finding(const std::string& kind, const std::string& text) {
    wire::Finding found;
    EXPECT_TRUE(eventually([&] {
      for (const wire::Finding& finding : findings())
        if (finding.kind == kind && (finding.error + finding.message).find(text) != std::string::npos)
          found = finding;
      return !found.kind.empty();
    })) << kind
        << ": " << text;
    return found;
  }
  bool becomes_healthy() {
    return eventually([&] { return findings().empty(); });
  }
  txn::Xid begin() {
    txn::Xid xid;
    cluster_.on_loop(
        [&](services::Coordinator& coordinator) { xid = coordinator.transactions().begin(60)->xid; });
    return xid;
  }

  std::atomic<bool> logged_unknown_cluster_{false};
};

class StuckInPostgres : public StuckBranch {
 protected:
  StuckInPostgres() {
    run("create role before_move login; create role after_move login; create table account (balance int); "
        "insert into account values (100); grant all on account to before_move, after_move; "
        "grant create on schema public to after_move");
  }
  pqxx::result run(const std::string& sql, const std::string& role = testing::PostgresServer::user) {
    pqxx::connection connection(dsn(role));
    return pqxx::nontransaction(connection).exec(sql);
  }
  std::string dsn(const std::string& role) const { return server_.dsn() + " user=" + role; }
  // Leaves a branch as a process does that dies after preparing it.
  void leave_prepared(const txn::Xid& xid) {
    run("begin; update account set balance = 0; prepare transaction '" +
            preparation{to_string(xid), "a", 1}.name() + "'",
        "before_move");
  }
  void start_service() {
    client_.emplace(service_options());
    orders_.emplace(*client_, "orders-db",
                    [dsn = dsn("after_move")] { return std::make_unique<pqxx::connection>(dsn); });
  }
  void stop_service() {
    orders_.reset();
    client_.reset();
  }
  void expect_finding_until_repaired(const txn::Xid& xid, int balance) {
    const wire::Finding finding = await_finding("branch_stuck", "permission denied");
    EXPECT_TRUE(finding.critical);
    EXPECT_EQ(finding.resource, "orders-db");
    EXPECT_EQ(finding.xid, to_string(xid));
    stop_service();
    run("alter role after_move superuser");
    start_service();
    EXPECT_TRUE(becomes_healthy());
    EXPECT_TRUE(run("select from pg_prepared_xacts").empty());
    EXPECT_EQ(run("select balance from account")[0][0].as<int>(), balance);
  }

  testing::PostgresServer server_;
  std::optional<client> client_;
  std::optional<postgres::resource> orders_;
};

TEST_F(StuckInPostgres, RollbackUnderAnotherRoleIsReportedByEveryLeader) {
  const txn::Xid xid = begin();
  leave_prepared(xid);
  (void)cluster_.restart_ms();  // The new leader has no record of the transaction.
  start_service();
  (void)await_finding("branch_stuck", "cannot roll it back");
  (void)cluster_.restart_ms();
  expect_finding_until_repaired(xid, 100);
}

TEST_F(StuckInPostgres, CommitUnderAnotherRoleIsReported) {
  const txn::Xid xid = begin();
  leave_prepared(xid);
  cluster_.on_loop([&](services::Coordinator& coordinator) {
    const txn::Preparation branch{*txn::BranchName::parse("a"), txn::Nonce(1)};
    (void)coordinator.transactions().vote({xid, branch, "orders-db", txn::VoteKind::prepared, {}, 0});
    coordinator.transactions().commit({xid, {branch}}, [](const txn::Response&) {});
  });
  start_service();
  (void)await_finding("branch_stuck", "cannot commit");
  expect_finding_until_repaired(xid, 0);
}

TEST_F(StuckInPostgres, FailingScanIsReported) {
  start_service();
  run("revoke select on pg_prepared_xacts from public");
  EXPECT_EQ(await_finding("recovery_failing", "permission denied").resource, "orders-db");
  run("grant select on pg_prepared_xacts to public");
  EXPECT_TRUE(becomes_healthy());
}

// The next periodic scan is half an hour away.
TEST_F(StuckBranch, BranchesOfAnUnknownClusterAreCountedAcrossPagesAndLeaders) {
  txn::Xid foreign = begin();
  ++foreign.cluster_id;
  foreign.begin_ms -= 3'600'000;
  FakeStore store;
  for (std::uint64_t nonce = 1; nonce <= 1'001; ++nonce)
    store.prepare(preparation{to_string(foreign), "a", nonce}.name(), {});
  client_options rare_scans = service_options();
  rare_scans.recovery_interval = std::chrono::hours(1);
  client service(rare_scans);
  const FakeResource orders(service, "orders-db", store);
  (void)await_finding("branch_needs_operator", "oldest of 1001");
  (void)cluster_.restart_ms();
  EXPECT_THAT(await_finding("branch_needs_operator", "oldest of 1001").message, HasSubstr("unknown cluster"));
  EXPECT_TRUE(logged_unknown_cluster_);
  EXPECT_EQ(store.prepared(), 1'001u);
}

}  // namespace
}  // namespace vow::sdk
