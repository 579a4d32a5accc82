// Tests that TCC actions in PostgreSQL, MariaDB and SQLite are all confirmed or all cancelled, including
// after crashes.
#include <csignal>
#include <future>
#include <mutex>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>

#include "common/types/xid.h"
#include "tests/sdk/databases/mixed/buyer_process.h"
#include "tests/sdk/databases/mixed/fixture.h"
#include "tests/sdk/databases/mixed/stores.h"
#include "tests/support/retrying.h"

#include "vow/service.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

class ActionsInAllDatabases : public ShopFixture {
 protected:
  ActionsInAllDatabases() : ShopFixture(orders_server(), money_server()) {
    for (const char* sql : {"create table goods (free int not null, reserved int not null)",
                            "create table note (what int)", "insert into goods values (100, 0)"}) {
      (void)query_orders(sql);
      (void)query_money(sql);
      (void)query_stock(sql);
    }
  }

  // Runs the query in all databases. Returns the common result, or all three if they differ.
  std::string query_all(const std::string& sql) {
    const std::string orders = query_orders(sql), money = query_money(sql), stock = query_stock(sql);
    return orders == money && money == stock ? orders : orders + "; " + money + "; " + stock;
  }
  std::string goods() {
    return "free " + query_all("select free from goods") + ", reserved " +
           query_all("select reserved from goods") + ", notes " + query_all("select count(*) from note");
  }
  std::string records(const char* state) {
    return query_all("select count(*) from vow_branch where state = '" + std::string(state) + "'");
  }

  // Returns options with frequent recovery and no minimum branch age.
  client_options eager() {
    client_options options = client_options_for(places_);
    options.recovery_interval = 50ms;
    options.recovery_age = 0ms;
    return options;
  }
  // Runs a process that reserves goods and crashes. Returns its xid.
  std::string reserve_and_die(const char* when, std::chrono::milliseconds timeout) {
    testing::ChildProcess reserver(
        with_addresses({VOW_RESERVER, when, std::to_string(timeout.count())}, places_));
    std::string xid = reserver.read_line().value();
    const int status = reserver.wait();
    EXPECT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    return xid;
  }
  static std::uint64_t now_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  }

  static testing::PostgresServer& orders_server() {
    static testing::PostgresServer server({.fsync = true});
    return server;
  }
  static testing::MysqlServer& money_server() {
    static testing::MysqlServer server;
    return server;
  }
};

TEST_F(ActionsInAllDatabases, ConfirmWithXaBranches) {
  Stores stores(places_, options());
  stores.client().run("reserve", [&](tx& txn) {
    stores.reserve(txn);
    stores.note(txn);
    EXPECT_EQ(goods(), "free 90, reserved 10, notes 0");
  });
  EXPECT_EQ(goods(), "free 90, reserved 0, notes 1");
  EXPECT_EQ(query_stock("select group_concat(kind || ' ' || state) from (select * from vow_branch where kind "
                        "<> 'id' order by kind)"),
            "tcc committed,xa committed");
}

TEST_F(ActionsInAllDatabases, CancelOnException) {
  Stores stores(places_, options());
  EXPECT_THROW(stores.client().run("reserve",
                                   [&](tx& txn) {
                                     stores.reserve(txn);
                                     stores.note(txn);
                                     stores.reserve(txn, 5);
                                   }),
               misuse)
      << "the XA branch holds SQLite's write lock";
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 0");
  EXPECT_THROW(stores.client().run("reserve",
                                   [&](tx& txn) {
                                     stores.reserve(txn);
                                     stores.note(txn);
                                     throw std::logic_error("application error");
                                   }),
               std::logic_error);
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 0");
  EXPECT_EQ(records("prepared"), "0");
}

TEST_F(ActionsInAllDatabases, CaughtFailureOfATryPreventsCommit) {
  Stores stores(places_, options());
  const auto sold_out = [](pqxx::dbtransaction&, const branch_info&, std::string&) {
    throw std::out_of_range("sold out");
  };
  const action book = stores.orders().tcc("book", sold_out, sold_out, sold_out);
  const auto ignore_error = [&](tx& txn) {
    stores.reserve(txn);
    EXPECT_THROW(book(txn), std::out_of_range);
    stores.note(txn);
  };

  EXPECT_THROW(stores.client().run("reserve", ignore_error), std::out_of_range);
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 0");
}

TEST_F(ActionsInAllDatabases, CallerContinuesAfterATryThatFailsWithAnExpectedStatus) {
  Stores stores(places_, options());
  const auto sold_out = [](pqxx::dbtransaction&, const branch_info&, std::string&) {
    throw service::http_error(409, "sold out");
  };
  const action book = stores.orders().tcc("book", sold_out, sold_out, sold_out);

  stores.client().run("order", [&](tx& txn) {
    vow::call request = txn.call();
    try {
      (void)stores.client().serve("book", request.headers(), [&](tx& part) { book(part); });
    } catch (const service::http_error& response) {
      EXPECT_TRUE(request.complete_expected(response.headers()));
    }
    stores.note(txn);
  });
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 1");
}

TEST_F(ActionsInAllDatabases, ConfirmTriesAndXaBranchesOfParallelThreads) {
  Stores stores(places_, options());
  const auto in_parallel = [](const auto& one, const auto& other) {
    auto task = std::async(std::launch::async, one);
    other();
    task.get();
  };
  const auto buy = [&](tx& txn) {
    in_parallel([&] { stores.reserve(txn, 1); }, [&] { stores.reserve(txn, 2); });
    in_parallel([&] { stores.orders().enlist(txn).exec("insert into note values (1)"); },
                [&] { mysql::run(stores.money().enlist(txn), "insert into note values (1)"); });
    stores::run_sqlite(stores.stock().enlist(txn), "insert into note values (1)");
  };

  for (int i = 0; i < 20; ++i) stores.client().run("buy", retrying, buy);
  EXPECT_EQ(goods(), "free 40, reserved 0, notes 20");
}

TEST_F(ActionsInAllDatabases, CancelWhenXaBranchFailsToPrepare) {
  Stores stores(places_, options());
  EXPECT_THROW(stores.client().run("reserve",
                                   [&](tx& txn) {
                                     stores.reserve(txn);
                                     stores.note(txn);
                                     stores.orders().enlist(txn).exec("create temporary table t (x int)");
                                   }),
               vow::error);
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 0");
}

// Hooks prepare last, because no database can roll back their effects.
TEST_F(ActionsInAllDatabases, HooksPrepareLast) {
  Stores stores(places_, options());
  std::string output;
  const auto prepared = [&](const branch_info&, std::string&) {
    output += "prepared beside " + query_orders("select count(*) from pg_prepared_xacts");
  };
  const auto logger = [&](const char* text) {
    return [&output, text](const branch_info&, std::string&) { output += text; };
  };
  const action mail = stores.stock().hooks("mail", prepared, logger(", sent"), logger(", withdrawn"));
  stores.client().run("mail", [&](tx& txn) {
    mail(txn);
    stores.note(txn);
  });
  EXPECT_EQ(output, "prepared beside 1, sent");
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 1");
}

TEST_F(ActionsInAllDatabases, RemoteActionsFollowOutcome) {
  Stores stores(places_, options("the service"));
  vow::client caller(options("the caller"));
  const auto call = [&](tx& txn) {
    vow::call request = txn.call();
    const reply response =
        stores.client().serve("reserve", request.headers(), [&](tx& part) { stores.reserve(part); });
    request.complete(response.headers);
    EXPECT_EQ(goods(), "free 90, reserved 10, notes 0");
  };
  caller.run("order", call);
  EXPECT_EQ(goods(), "free 90, reserved 0, notes 0");
  (void)query_all("update goods set free = 100");
  EXPECT_THROW(caller.run("order",
                          [&](tx& txn) {
                            call(txn);
                            throw std::logic_error("application error");
                          }),
               std::logic_error);
  EXPECT_TRUE(eventually([&] { return goods() == "free 100, reserved 0, notes 0"; })) << goods();
}

TEST_F(ActionsInAllDatabases, CancelBeforeDeadlineWhenProcessCrashes) {
  const std::string xid = reserve_and_die("attempt", 300s);
  EXPECT_EQ(goods(), "free 90, reserved 10, notes 0");
  const std::uint64_t deadline_ms = txn::parse_xid(xid)->deadline_ms();
  const Stores next(places_, eager());

  // The leader retires the session of the dead process.
  EXPECT_TRUE(eventually([&] { return records("cancelled") == "1"; }));
  EXPECT_LT(now_ms(), deadline_ms);
  EXPECT_EQ(goods(), "free 100, reserved 0, notes 0");
}

TEST_F(ActionsInAllDatabases, MayBeRegisteredAfterResource) {
  (void)reserve_and_die("confirm", 60s);
  std::mutex mutex;
  std::string output;
  client_options opts = eager();
  opts.log = [&](log_level, std::string_view message) {
    const std::lock_guard lock(mutex);
    output.append(message).append("\n");
  };
  client next(opts);
  sqlite::resource stock(next, "stock-db", places_.stock);
  std::this_thread::sleep_for(2s);  // slow startup; the coordinator reassigns commands after 1 s
  const auto nothing = [](sqlite3*, const branch_info&, std::string&) {};
  const auto hand_out = [](sqlite3* db, const branch_info&, std::string& goods) {
    stores::run_sqlite(db, stores::move(goods, "reserved", ""));
  };
  const action reserve = stock.tcc("reserve", nothing, hand_out, nothing);
  EXPECT_TRUE(eventually(
      [&] { return query_stock("select state from vow_branch where kind <> 'id'") == "committed"; }));
  const std::lock_guard lock(mutex);
  EXPECT_THAT(output, ::testing::Not(::testing::HasSubstr("VOW-5010")));
}

TEST_F(ActionsInAllDatabases, ConfirmWhenProcessCrashesAfterDecision) {
  (void)reserve_and_die("confirm", 60s);
  EXPECT_EQ(goods(), "free 90, reserved 10, notes 0");
  const Stores next(places_, eager());
  EXPECT_TRUE(eventually([&] { return records("committed") == "1"; }));
  EXPECT_EQ(goods(), "free 90, reserved 0, notes 0");
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

}  // namespace
}  // namespace vow::sdk
