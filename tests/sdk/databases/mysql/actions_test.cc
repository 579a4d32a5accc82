// Runs the action contract tests on MariaDB.
#include "tests/sdk/databases/mysql/fixture.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::mysql {
namespace {

class MariadbLedger final : public sdk::Ledger {
 public:
  MariadbLedger() { database_.sql("CREATE TABLE account ENGINE=InnoDB SELECT 0 AS balance"); }

  std::shared_ptr<record::store> open(std::chrono::milliseconds retention) override {
    options opts;
    opts.retention = retention;
    const std::shared_ptr<Server> served = database_.open_adapter(opts);
    return {served, served->records()};
  }
  void add(void* handle, int amount) override {
    run(static_cast<MYSQL*>(handle), "UPDATE account SET balance = balance + " + std::to_string(amount));
  }
  int balance() override { return std::stoi(database_.sql("SELECT balance FROM account").at(0).at(0)); }
  std::string row_state(const preparation& id) override {
    const rows found = database_.sql("SELECT state FROM vow_branch WHERE xid = '" + id.xid +
                                     "' AND branch = '" + id.branch + "'");
    return found.empty() ? std::string() : found[0][0];
  }

 private:
  const Database database_{shared_server()};
};

std::unique_ptr<sdk::Ledger> make() { return std::make_unique<MariadbLedger>(); }

}  // namespace
}  // namespace vow::mysql

namespace vow::sdk {
INSTANTIATE_TEST_SUITE_P(InMariadb, ActionsContract, ::testing::Values(&vow::mysql::make));
INSTANTIATE_TEST_SUITE_P(InMariadb, StepsContract, ::testing::Values(&vow::mysql::make));
INSTANTIATE_TEST_SUITE_P(InMariadb, HookContract, ::testing::Values(&vow::mysql::make));
}  // namespace vow::sdk
