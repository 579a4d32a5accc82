// A service that transfers money between two databases, and a test that the total is conserved whichever step
// the service crashes at.
#include <filesystem>
#include <string>
#include <tuple>

#include <gtest/gtest.h>
#include <unistd.h>

#include "vow/sqlite.h"
#include "vow/testing.h"

namespace {

using vow::testing::step;

// The service under test. It only has to accept its client options from the caller.
class bank {
 public:
  bank(const vow::client_options& options, const std::string& dir)
      : client_(options),
        current_(client_, "current", dir + "/current.db"),
        savings_(client_, "savings", dir + "/savings.db") {}

  void save(int amount) {
    client_.run("save", [&](vow::tx& txn) {
      add(txn, current_, -amount);
      add(txn, savings_, amount);
    });
  }

 private:
  static void add(vow::tx& txn, vow::sqlite::resource& account, int amount) {
    vow::sqlite::execute(account.enlist(txn), "UPDATE account SET balance = balance + ?", amount);
  }

  vow::client client_;
  vow::sqlite::resource current_;
  vow::sqlite::resource savings_;
};

class bank_test : public ::testing::TestWithParam<std::tuple<step, bool>> {
 protected:
  bank_test() {
    std::filesystem::create_directories(dir_);
    query("current", "CREATE TABLE account(balance INTEGER); INSERT INTO account VALUES (100)");
    query("savings", "CREATE TABLE account(balance INTEGER); INSERT INTO account VALUES (0)");
  }
  ~bank_test() override { std::filesystem::remove_all(dir_); }

  int balance(const std::string& account) { return query(account, "SELECT balance FROM account"); }

  // Runs `sql` on a plain SQLite connection, bypassing Vow.
  int query(const std::string& account, const std::string& sql) {
    sqlite3* database = nullptr;
    EXPECT_EQ(sqlite3_open((dir_ + "/" + account + ".db").c_str(), &database), SQLITE_OK);
    int result = 0;
    const auto store_value = [](void* out, int, char** values, char**) {
      *static_cast<int*>(out) = std::stoi(values[0]);
      return 0;
    };
    EXPECT_EQ(sqlite3_exec(database, sql.c_str(), store_value, &result, nullptr), SQLITE_OK);
    sqlite3_close(database);
    return result;
  }

  const std::string dir_ = ::testing::TempDir() + "/bank-" + std::to_string(::getpid());
  vow::testing::cluster cluster_;
};

TEST_P(bank_test, conserves_money_across_crashes) {
  const auto [crash_step, after] = GetParam();
  if (after) {
    cluster_.crash_after(crash_step);
  } else {
    cluster_.crash_before(crash_step);
  }
  {
    bank crashing(cluster_.options("bank"), dir_);
    EXPECT_THROW(crashing.save(30), vow::testing::crashed);
  }

  // Restart the service. Its client recovers the branches that the crash left prepared.
  bank restarted(cluster_.options("bank"), dir_);
  cluster_.settle();
  const int saved = balance("savings");
  EXPECT_EQ(balance("current") + saved, 100);
  const bool was_decided = crash_step > step::commit || (crash_step == step::commit && after);
  EXPECT_EQ(saved, was_decided ? 30 : 0);

  restarted.save(5);
  EXPECT_EQ(balance("savings"), saved + 5);
}

INSTANTIATE_TEST_SUITE_P(every_step, bank_test,
                         ::testing::Combine(::testing::Values(step::enlist, step::prepare, step::vote,
                                                              step::commit, step::decide, step::finish,
                                                              step::acknowledge),
                                            ::testing::Bool()),
                         [](const auto& param_info) {
                           return std::string(std::get<1>(param_info.param) ? "after_" : "before_") +
                                  std::string(name(std::get<0>(param_info.param)));
                         });

}  // namespace
