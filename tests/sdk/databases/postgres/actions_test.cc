// Runs the action contract tests on PostgreSQL.
#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::postgres {
namespace {

class PostgresLedger final : public sdk::Ledger {
 public:
  PostgresLedger() {
    pqxx::connection first(dsn_);
    run(first, "create table account (balance int); insert into account values (0)");
  }
  std::shared_ptr<record::store> open(std::chrono::milliseconds retention) override {
    options opts;
    opts.retention = retention;
    const auto served = std::make_shared<postgres::server>(
        adapt([this] { return std::make_unique<pqxx::connection>(dsn_); }), opts);
    return {served, served->records()};
  }
  void add(void* handle, int amount) override {
    static_cast<pqxx::dbtransaction*>(handle)->exec("update account set balance = balance + " +
                                                    std::to_string(amount));
  }
  int balance() override { return query("select balance from account")[0][0].as<int>(); }
  std::string row_state(const preparation& id) override {
    const auto found =
        query("select state from vow_branch where xid = '" + id.xid + "' and branch = '" + id.branch + "'");
    return found.empty() ? std::string() : found[0][0].as<std::string>();
  }

  // Returns the server shared by all tests.
  static testing::PostgresServer& server() {
    static testing::PostgresServer server({.fsync = false});
    if (!server.is_running()) server.start();
    return server;
  }

 private:
  static pqxx::result run(pqxx::connection& conn, const std::string& sql) {
    return pqxx::nontransaction(conn).exec(sql);
  }
  pqxx::result query(const std::string& sql) const {
    pqxx::connection other(dsn_);
    return run(other, sql);
  }
  const std::string dsn_ = server().dsn(server().new_database());
};

std::unique_ptr<sdk::Ledger> make() { return std::make_unique<PostgresLedger>(); }

}  // namespace
}  // namespace vow::postgres

namespace vow::sdk {
INSTANTIATE_TEST_SUITE_P(InPostgres, ActionsContract, ::testing::Values(&vow::postgres::make));
INSTANTIATE_TEST_SUITE_P(InPostgres, StepsContract, ::testing::Values(&vow::postgres::make));
INSTANTIATE_TEST_SUITE_P(InPostgres, HookContract, ::testing::Values(&vow::postgres::make));
}  // namespace vow::sdk
