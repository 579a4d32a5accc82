// Tests that row locks and version checks behave the same in all databases.
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/types/xid.h"
#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/new_xid.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

template <class Database>
class RowsTest : public ClusterFixture {
 protected:
  RowsTest() { connect(client_); }
  int read(tx& txn, const std::string& column) {
    return std::stoi(
        Database::query(prices_->enlist(txn), "select " + column + " from price where item = 'tea'"));
  }
  void write(tx& txn, int cents) {
    Database::query(prices_->enlist(txn),
                    "update price set cents = " + std::to_string(cents) + " where item = 'tea'");
  }
  [[nodiscard]] std::string cents() const {
    return in_.outside("select cents from price where item = 'tea'");
  }
  static void on_threads(int count, const std::function<void()>& work) {
    std::vector<std::jthread> threads;
    for (int i = 0; i < count; ++i) {
      threads.emplace_back([&work] {
        try {
          work();
        } catch (const std::exception& cause) {
          ADD_FAILURE() << cause.what();
        }
      });
    }
  }
  static preparation new_preparation() { return {txn::to_string(new_xid(/*cluster_id=*/7)), "b1", 5}; }

  Database in_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};

TYPED_TEST_SUITE(RowsTest, Databases, NameOfDatabase);

TYPED_TEST(RowsTest, LockBeforeReadPreventsLostUpdate) {
  this->on_threads(6, [&] {
    for (int i = 0; i < 10; ++i) {
      this->client_.run("raise", retrying, [&](tx& txn) {
        EXPECT_TRUE(this->prices_->lock(txn, "price", tea));
        this->write(txn, this->read(txn, "cents") + 1);
      });
    }
  });
  EXPECT_EQ(this->cents(), "60");
}

TYPED_TEST(RowsTest, LockAfterReadSeesLatestRow) {
  this->on_threads(4, [&] {
    for (int i = 0; i < 10; ++i) {
      this->client_.run("raise", retrying, [&](tx& txn) {
        (void)this->read(txn, "cents");
        EXPECT_TRUE(this->prices_->lock(txn, "price", tea));
        this->write(txn, this->read(txn, "cents") + 1);
      });
    }
  });
  EXPECT_EQ(this->cents(), "40");
}

TYPED_TEST(RowsTest, AdvancePreventsLostUpdate) {
  this->on_threads(6, [&] {
    for (int i = 0; i < 10; ++i) {
      this->client_.run("raise", retrying, [&](tx& txn) {
        const int version = this->read(txn, "version");
        const int before = this->read(txn, "cents");
        this->prices_->advance_version(txn, "price", tea, version);
        this->write(txn, before + 1);
      });
    }
  });
  EXPECT_EQ(this->cents(), "60");
  EXPECT_EQ(this->in_.outside("select version from price where item = 'tea'"), "60");
}

TYPED_TEST(RowsTest, ActionsCanLockAndCheckVersions) {
  const auto done = [](auto&&, const branch_info&, std::string&) {};
  const auto raise = [this](auto&& db, const branch_info& txn, std::string& mode) {
    const auto read = [&](const std::string& column) {
      return std::stoi(TypeParam::query(db, "select " + column + " from price where item = 'tea'"));
    };
    const bool is_there = mode != "lock" || this->prices_->lock(txn, "price", tea);
    EXPECT_TRUE(is_there);
    const int version = read("version");
    const int cents = read("cents");
    this->prices_->expect_version(txn, "price", milk, 0);
    this->prices_->advance_version(txn, "price", tea, version);
    TypeParam::query(db, "update price set cents = " + std::to_string(cents + 1) + " where item = 'tea'");
  };
  const action raised = this->prices_->tcc("raise", raise, done, done);
  this->on_threads(4, [&] {
    for (int i = 0; i < 10; ++i)
      this->client_.run("raise", retrying, [&](tx& txn) { raised(txn, i % 2 == 0 ? "lock" : "advance"); });
  });
  EXPECT_EQ(this->cents(), "40");
}

// A retried transaction locks the rows on which it had a conflict. An action that requested one of them would
// deadlock with its own transaction.
TYPED_TEST(RowsTest, ActionDoesNotBlockOnRetriedTransaction) {
  const auto done = [](auto&&, const branch_info&, std::string&) {};
  const action locked = this->prices_->tcc(
      "lock",
      [this](auto&&, const branch_info& txn, std::string&) {
        EXPECT_TRUE(this->prices_->lock(txn, "price", tea));
      },
      done, done);
  // In SQLite, actions must run before the transaction's first statement.
  const bool acts_first = std::is_same_v<TypeParam, InSqlite>;
  int attempts = 0;
  this->client_.run("raise", {.timeout = 10s, .retry = retrying.retry}, [&](tx& txn) {
    ++attempts;
    if (acts_first) locked(txn);
    const int version = this->read(txn, "version");
    if (!acts_first) locked(txn);
    this->prices_->advance_version(txn, "price", tea, attempts == 1 ? 7 : version);
  });
  EXPECT_EQ(attempts, 2);
}

TYPED_TEST(RowsTest, ActionReportsRowErrors) {
  const auto step_error = [&](const action& step) {
    return code_of([&] { this->client_.run("ask", {.retry = retry::never()}, [&](tx& txn) { step(txn); }); });
  };
  const auto done = [](auto&&, const branch_info&, std::string&) {};
  const auto old = [this](auto&&, const branch_info& txn, std::string&) {
    this->prices_->advance_version(txn, "price", tea, 17);
  };
  const auto wrong = [this](auto&&, const branch_info& txn, std::string&) {
    (void)this->prices_->lock(txn, "price", {{"colour", "green"}});
  };
  const std::unique_ptr<typename TypeParam::resource> other =
      std::is_same_v<TypeParam, InSqlite> ? nullptr : this->in_.serve(this->client_, "other");
  const auto elsewhere = [&](auto&&, const branch_info& txn, std::string&) {
    (void)(other ? *other : *this->prices_).lock(txn, other ? "price" : "none", tea);
  };
  const auto nowhere = [this](const branch_info& txn, std::string&) {
    (void)this->prices_->lock(txn, "price", tea);
  };
  const auto nothing = [](const branch_info&, std::string&) {};
  EXPECT_EQ(step_error(this->prices_->tcc("old", old, done, done)), "VOW-5026");
  EXPECT_EQ(step_error(this->prices_->tcc("wrong", wrong, done, done)), "VOW-5028");
  EXPECT_EQ(step_error(this->prices_->tcc("elsewhere", elsewhere, done, done)), "VOW-5028");
  EXPECT_EQ(step_error(this->prices_->hooks("nowhere", nowhere, nothing, nothing)), "VOW-5028");
}

TYPED_TEST(RowsTest, RetriesAfterVersionMismatch) {
  const int old = 0;
  this->in_.outside("update price set version = 1, cents = 7 where item = 'tea'");
  int attempts = 0;
  this->client_.run("order", retrying, [&](tx& txn) {
    const int version = ++attempts == 1 ? old : this->read(txn, "version");
    this->prices_->expect_version(txn, "price", tea, version);
    TypeParam::query(this->prices_->enlist(txn), "update price set cents = 70 where item = 'milk'");
  });
  EXPECT_EQ(attempts, 2);
  EXPECT_EQ(this->in_.outside("select cents from price where item = 'milk'"), "70");
}

// For example, a version shown in a form. The retry locks the row, which proves that the version is stale.
TYPED_TEST(RowsTest, StaleExternalVersionFailsAfterOneRetry) {
  int attempts = 0;
  const auto cause = error_of<conflict>([&] {
    this->client_.run("save", retrying, [&](tx& txn) {
      ++attempts;
      this->write(txn, 5);
      this->prices_->advance_version(txn, "price", tea, 17);
    });
  });
  EXPECT_EQ(cause.code(), "VOW-5026");
  EXPECT_THAT(cause.what(), HasSubstr("price with item = tea in prices does not have version 17"));
  EXPECT_EQ(attempts, 2);
  EXPECT_EQ(this->cents(), "0");
}

TYPED_TEST(RowsTest, CaughtConflictPreventsCommit) {
  const auto ignore_conflict = [&](tx& txn) {
    this->write(txn, 5);
    EXPECT_THROW(this->prices_->advance_version(txn, "price", tea, 17), conflict);
  };
  EXPECT_THROW(this->client_.run("save", retrying, ignore_conflict), conflict);
  const auto lock_nothing = [&](tx& txn) {
    this->write(txn, 5);
    EXPECT_THROW((void)this->prices_->lock(txn, "price", {}), misuse);
  };
  EXPECT_THROW(this->client_.run("save", retrying, lock_nothing), misuse);
  EXPECT_EQ(this->cents(), "0");
}

// Covers branches with and without writes to other rows.
TYPED_TEST(RowsTest, HoldsLocksUntilTransactionFinishes) {
  this->prices_.reset();  // a process may open a SQLite file only once
  const auto database = this->in_.open();
  for (const auto request_kind :
       {row_request::kind::lock, row_request::kind::lock_shared, row_request::kind::expect}) {
    for (const bool also_writes : {true, false}) {
      const auto branch = database->begin(
          {.id = this->new_preparation(), .deadline = std::chrono::steady_clock::now() + 20s});
      ASSERT_TRUE(
          branch->access_row({.operation = request_kind, .table = "price", .key = tea, .version = 0}));
      if (also_writes) {
        ASSERT_TRUE(branch->access_row(
            {.operation = row_request::kind::advance, .table = "price", .key = milk, .version = 0}));
      }
      ASSERT_EQ(branch->prepare(), prepare_result::prepared);
      EXPECT_ANY_THROW(this->in_.outside("update price set cents = 9 where item = 'tea'"));
      EXPECT_EQ(this->in_.outside("select cents from price where item = 'tea'"), "0");
      also_writes ? branch->rollback() : branch->commit();
      this->in_.outside("update price set cents = 0 where item = 'tea'");
    }
  }
}

TYPED_TEST(RowsTest, LockAllAvoidsDeadlocks) {
  std::atomic<int> attempts = 0;
  std::atomic<bool> turned = false;
  this->on_threads(4, [&] {
    const bool turn = turned.exchange(!turned);
    for (int i = 0; i < 20; ++i) {
      this->client_.run("swap", retrying, [&](tx& txn) {
        ++attempts;
        const std::vector<row_key> keys = turn ? std::vector{tea, milk} : std::vector{milk, tea};
        EXPECT_EQ(this->prices_->lock_all(txn, "price", keys), 2u);
      });
    }
  });
  EXPECT_EQ(attempts, 80) << "a deadlock caused a retry";
}

TYPED_TEST(RowsTest, PreventsSqlInjection) {
  const std::string odd = "it's \\' \"`odd`\" -- \xc3\xa9";
  this->client_.run("add", [&](tx& txn) {
    auto&& db = this->prices_->enlist(txn);
    TypeParam::query(db, "insert into price (item, cents) values ('other', 1)");
    EXPECT_FALSE(this->prices_->lock(txn, "price", {{"item", odd}}));
    EXPECT_FALSE(this->prices_->lock(txn, "price", {{"item", "' or '1' = '1"}}));
    EXPECT_FALSE(this->prices_->lock(txn, "price", {{"item", "\\' or 1 = 1 -- "}}));
    EXPECT_TRUE(this->prices_->lock(txn, "price", {{"item", "other"}, {"cents", 1}}));
    EXPECT_TRUE(this->prices_->lock(txn, "price", {{"cents", "1"}}));
  });
  const auto lock_error = [&](const std::string& table, const row_key& key) {
    try {
      this->client_.run("ask", [&](tx& txn) { (void)this->prices_->lock(txn, table, key); });
    } catch (const misuse& cause) {
      return cause.code();
    }
    return std::string("nothing");
  };
  EXPECT_EQ(lock_error("price", {}), "VOW-5028");
  EXPECT_EQ(lock_error("price", {{"item\" = 'tea' or \"item", "x"}}), "VOW-5028");
  EXPECT_EQ(lock_error("price where 1 = 1 --", tea), "VOW-5028");
}

TYPED_TEST(RowsTest, DoctorReportsMissingVersionColumns) {
  const auto report = [&] { return to_string(doctor(*this->prices_)); };
  EXPECT_THAT(report(), ::testing::Not(HasSubstr("VOW-5166")));
  this->in_.outside("create table shelf (place int)");
  this->in_.outside("create view all_places as select place from shelf");
  EXPECT_THAT(report(), HasSubstr("tables without the column version: shelf\n"));
  this->in_.outside("drop table price");
  EXPECT_THAT(report(), ::testing::Not(HasSubstr("VOW-5166")));
}

}  // namespace
}  // namespace vow::sdk
