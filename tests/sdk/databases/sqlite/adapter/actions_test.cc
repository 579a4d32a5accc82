// Runs the action contract tests on SQLite.
#include "participant-sdk/cpp/databases/sqlite/adapter/barrier_store.h"
#include "tests/sdk/databases/sqlite/databases.h"
#include "tests/sdk/tcc/contract.h"

namespace vow::sqlite {
namespace {

class SqliteLedger final : public sdk::Ledger {
 public:
  SqliteLedger() { plain(path_).run("CREATE TABLE account(balance); INSERT INTO account VALUES (0)"); }

  // Shares the process's single connection to the file.
  std::shared_ptr<record::store> open(std::chrono::milliseconds retention) override {
    return std::make_unique<RecordStore>(database_, retention);
  }
  void add(void* handle, int amount) override {
    run_script(static_cast<sqlite3*>(handle),
               "UPDATE account SET balance = balance + " + std::to_string(amount));
  }
  int balance() override { return std::stoi(plain(path_).text("SELECT balance FROM account")); }
  std::string row_state(const preparation& id) override {
    return plain(path_).text("SELECT state FROM vow_branch WHERE xid = '" + id.xid + "' AND branch = '" +
                             id.branch + "'");
  }

 private:
  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::Location::memory};
  const std::string path_ = directory_.path() + "/ledger.db";
  Database database_{path_};
};

std::unique_ptr<sdk::Ledger> make() { return std::make_unique<SqliteLedger>(); }

}  // namespace
}  // namespace vow::sqlite

namespace vow::sdk {
INSTANTIATE_TEST_SUITE_P(InSqlite, ActionsContract, ::testing::Values(&vow::sqlite::make));
INSTANTIATE_TEST_SUITE_P(InSqlite, StepsContract, ::testing::Values(&vow::sqlite::make));
INSTANTIATE_TEST_SUITE_P(InSqlite, HookContract, ::testing::Values(&vow::sqlite::make));
}  // namespace vow::sdk
