// An authorization error is never an outcome.
#include <gmock/gmock.h>

#include "tests/common/rpc/served.h"
#include "tests/sdk/client/fake_resource.h"

namespace vow::sdk {
namespace {

class Denied : public ::testing::Test {
 protected:
  static constexpr txn::Response denied{txn::Verdict::denied};

  Denied() {
    server_.coordinator.on_open_session = [](const auto&) {
      return services::OpenSessionResponse{
          txn::session_number(Term(2), 5), 7, 3, Term(2), 1'700'000'000'000, 30'000, 3'600};
    };
    server_.coordinator.on_poll = [](const auto&, const auto&) {};
    server_.coordinator.on_outcome = [](const auto&, const auto&, auto) { return denied; };
    server_.coordinator.on_reconcile = [](const auto&) {
      return services::reject(services::Code::forbidden, "no right");
    };
    server_.coordinator.on_commit = [](const auto&, const auto& done) { done(denied); };
  }
  client_options start() {
    server_.start();
    client_options options;
    options.endpoints = {"127.0.0.1:" + std::to_string(server_.port)};
    options.recovery_interval = std::chrono::milliseconds(10);
    options.log = [this](log_level, std::string_view line) {
      if (line.find("VOW-2013") != std::string_view::npos) ++recovery_errors_;
      if (line.find("vow grant add") != std::string_view::npos) ++session_errors_;
    };
    return options;
  }
  // Returns the error of a transaction with two branches.
  error::details run_transaction(client& app, FakeResource& first, FakeResource& second) {
    try {
      app.run("move", [&](tx& transaction) {
        first.enlist(transaction).add("item", -1);
        second.enlist(transaction).add("item", 1);
      });
    } catch (const error& failure) {
      return failure.info();
    }
    return {};
  }

  rpc::TestServer server_;
  FakeStore stock_, orders_;
  std::atomic<int> recovery_errors_{0}, session_errors_{0};
};

TEST_F(Denied, CommitStaysUnknownAndBranchesStayPrepared) {
  server_.coordinator.on_rollback = [](const auto&, auto, const auto& done) { done(denied); };
  client app(start());
  FakeResource stock(app, "stock-db", stock_), orders(app, "orders-db", orders_);
  EXPECT_EQ(run_transaction(app, stock, orders).outcome, outcome::unknown);
  EXPECT_TRUE(eventually([&] { return recovery_errors_ >= 4; }));
  EXPECT_EQ(stock_.prepared() + orders_.prepared(), 2u);
}

TEST_F(Denied, CommitIsRolledBackOnlyWithTheCoordinatorsConsent) {
  client app(start());
  FakeResource stock(app, "stock-db", stock_), orders(app, "orders-db", orders_);
  const error::details failure = run_transaction(app, stock, orders);
  EXPECT_EQ(failure.code, "VOW-2013");
  EXPECT_EQ(failure.outcome, outcome::rolled_back);
  EXPECT_FALSE(failure.retryable);
}

// Finished rows may be the only evidence of a commit after a restore.
TEST_F(Denied, RecoveryDeletesRowsOnlyWithTheCoordinatorsConsent) {
  struct Table final : record::store {
    void create_table() override {}
    bool table_exists() const override { return true; }
    void transact(const preparation&, const transaction&) override {}
    std::vector<row_summary> list(std::size_t, std::optional<std::uint32_t>) override { return {}; }
    bool remove_expired(const expiry_scope& scope, const saga_filter&) override {
      removals += scope.cluster_id != 0;
      return false;
    }
    std::atomic<int> scans = 0, removals = 0, early_removals = -1;
  };
  const auto table = std::make_shared<Table>();
  stock_.records = table.get();
  server_.coordinator.on_reconcile =
      [table](const auto&) -> Result<wire::ReconcileResponse, services::Error> {
    if (++table->scans <= 2) return services::reject(services::Code::forbidden, "no right");
    if (table->scans == 5) table->early_removals = table->removals.load();
    wire::ReconcileResponse response;
    response.keep_rows = table->scans < 5;
    return response;
  };
  client app(start());
  const FakeResource stock(app, "stock-db", stock_);
  EXPECT_TRUE(eventually([&] { return table->removals > 0; }));
  EXPECT_EQ(table->early_removals, 0);
}

TEST_F(Denied, LockFailsWithoutWaitingIfTheLeaseIsDenied) {
  server_.coordinator.open_lease_result =
      services::reject(services::Code::forbidden, "needs the role initiator");
  client app(start());
  EXPECT_THAT([&] { (void)app.lock("ledger"); },
              ::testing::ThrowsMessage<misuse>(::testing::ContainsRegex("VOW-5046.*role initiator")));
}

TEST_F(Denied, SessionErrorNamesTheMissingRight) {
  server_.coordinator.on_open_session = [](const auto&) {
    return services::reject(services::Code::forbidden, "run `vow grant add`");
  };
  client app(start());
  ASSERT_TRUE(eventually([&] { return session_errors_ > 0; }));
  EXPECT_THAT([&] { (void)app.begin("move", {.timeout = std::chrono::milliseconds(1)}); },
              ::testing::ThrowsMessage<misuse>(::testing::ContainsRegex("VOW-5046.*vow grant add")));
  EXPECT_THAT([&] { (void)app.lock("ledger"); },
              ::testing::ThrowsMessage<misuse>(::testing::ContainsRegex("VOW-5046.*vow grant add")));
}

TEST_F(Denied, LockFailsWithoutWaitingIfSeveralClustersDenyTheSession) {
  server_.coordinator.on_open_session = [](const auto&) {
    return services::reject(services::Code::forbidden, "run `vow grant add`");
  };
  client_options options = start();
  options.endpoints = {"a=" + options.endpoints[0], "b=" + options.endpoints[0]};
  options.cluster_id = 7;
  client app(options);
  EXPECT_THAT([&] { (void)app.lock("ledger", {.wait = std::chrono::seconds(20)}); },
              ::testing::ThrowsMessage<misuse>(::testing::ContainsRegex("VOW-5046.*vow grant add")));
}

}  // namespace
}  // namespace vow::sdk
