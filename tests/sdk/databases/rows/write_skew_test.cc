// Tests the write skew of docs/concepts/isolation.md and its remedies, in PostgreSQL at SERIALIZABLE.
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

// Two accounts have 50 each, and their sum must not become negative. Two transactions each withdraw 80, from
// different accounts.
class WriteSkewTest : public ClusterFixture {
 protected:
  enum class Remedy : std::uint8_t { none, row_locks, versions, transaction_lock };

  struct Account {
    std::string name;
    const InPostgres* database = nullptr;
    postgres::resource* served = nullptr;

    [[nodiscard]] row_key key() const { return {{"name", name}}; }
    [[nodiscard]] std::string where() const { return " where name = '" + name + "'"; }
  };

  WriteSkewTest() {
    for (const InPostgres* in : {&in_one_, &in_other_}) {
      in->outside(
          "create table account (name text primary key, balance int, version bigint); "
          "insert into account values ('checking', 50, 0), ('savings', 50, 0)");
    }
    connect(client_);
  }

  // Runs the withdrawal from savings between the reads and the write of the withdrawal from checking, as far
  // as the remedy lets it.
  void interleave_withdrawals(Remedy remedy) {
    std::future<void> second;
    const auto start_second = [&] {
      if (second.valid()) return;  // the first withdrawal is being retried

      const std::uint64_t records = cluster_.stats().records;
      second =
          std::async(std::launch::async, [this, remedy] { withdraw(savings_, checking_, remedy, [] {}); });

      EXPECT_TRUE(eventually([&] {
        if (second.wait_for(std::chrono::seconds(0)) == std::future_status::ready) return true;
        // A request for a named lock is replicated even if it has to wait.
        if (remedy == Remedy::transaction_lock) return cluster_.stats().records > records;
        return remedy == Remedy::row_locks && has_row_waiter();
      }));
    };

    withdraw(checking_, savings_, remedy, start_second);
    second.get();
  }

  [[nodiscard]] std::string balances() const {
    const auto balance_of = [](const Account& account) {
      return account.database->outside("select balance from account" + account.where());
    };
    return "checking " + balance_of(checking_) + ", savings " + balance_of(savings_);
  }

  InPostgres in_one_;
  InPostgres in_other_;
  client client_{options()};
  std::unique_ptr<postgres::resource> one_ = in_one_.serve_serializable(client_, "one");
  std::unique_ptr<postgres::resource> other_ = in_other_.serve_serializable(client_, "other");
  Account checking_{"checking", &in_one_, one_.get()};
  Account savings_{"savings", &in_other_, other_.get()};

 private:
  void withdraw(const Account& from, const Account& other, Remedy remedy,
                const std::function<void()>& after_reads) {
    client_.run("withdraw", retrying, [&](tx& txn) {
      if (remedy == Remedy::transaction_lock) txn.lock("accounts");
      if (remedy == Remedy::row_locks) {
        EXPECT_TRUE(checking_.served->lock(txn, "account", checking_.key()));
        EXPECT_TRUE(savings_.served->lock(txn, "account", savings_.key()));
      }

      const int from_version = read(txn, from, "version");
      const int other_version = read(txn, other, "version");
      const int total = read(txn, from, "balance") + read(txn, other, "balance");
      after_reads();
      if (total < 80) return;

      if (remedy == Remedy::versions) {
        from.served->advance_version(txn, "account", from.key(), from_version);
        other.served->expect_version(txn, "account", other.key(), other_version);
      }
      InPostgres::query(from.served->enlist(txn), "update account set balance = balance - 80" + from.where());
    });
  }

  static int read(tx& txn, const Account& account, const std::string& column) {
    const std::string query = "select " + column + " from account" + account.where();
    return std::stoi(InPostgres::query(account.served->enlist(txn), query));
  }

  [[nodiscard]] bool has_row_waiter() const {
    const std::string waiters = in_one_.outside(
        "select count(*) from pg_stat_activity where wait_event_type = 'Lock' and datname = "
        "current_database()");
    return waiters != "0";
  }
};

TEST_F(WriteSkewTest, SerializablePreventsItInOneDatabase) {
  savings_ = {"savings", &in_one_, one_.get()};
  interleave_withdrawals(Remedy::none);
  EXPECT_EQ(balances(), "checking 50, savings -30");
}

TEST_F(WriteSkewTest, SerializableAllowsItAcrossDatabases) {
  interleave_withdrawals(Remedy::none);
  EXPECT_EQ(balances(), "checking -30, savings -30");
}

TEST_F(WriteSkewTest, RowLocksPreventIt) {
  interleave_withdrawals(Remedy::row_locks);
  EXPECT_EQ(balances(), "checking -30, savings 50");
}

TEST_F(WriteSkewTest, VersionsPreventIt) {
  interleave_withdrawals(Remedy::versions);
  EXPECT_EQ(balances(), "checking 50, savings -30");
}

TEST_F(WriteSkewTest, TransactionLockPreventsIt) {
  interleave_withdrawals(Remedy::transaction_lock);
  EXPECT_EQ(balances(), "checking -30, savings 50");
}

}  // namespace
}  // namespace vow::sdk
