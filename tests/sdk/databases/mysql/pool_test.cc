// Tests that pooled connections are reset, alive and bounded, and never reconnect silently.
#include <functional>
#include <set>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

using ::testing::HasSubstr;

class Connections : public OnSharedServer {
 protected:
  [[nodiscard]] static std::string number_of(MYSQL* conn) {
    return run(conn, "SELECT CONNECTION_ID()")[0][0];
  }
  [[nodiscard]] std::string kill(MYSQL* conn) const {
    std::string id = std::to_string(::mysql_thread_id(conn));
    database_.sql("KILL " + id);
    EXPECT_TRUE(eventually([&] {
      return database_.sql("SELECT id FROM information_schema.processlist WHERE id = " + id).empty();
    }));
    return id;
  }
};

TEST_F(Connections, AreResetBeforeReuse) {
  const auto pool = database_.open_adapter({.reset_session = true, .ignored_findings = {}});
  Server::Lease first = pool->connections().acquire_for_action();
  const std::string id = number_of(db(first));
  run(db(first), "SET @mine = 1, SESSION autocommit = 1");
  run(db(first), "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE");
  run(db(first), "CREATE TEMPORARY TABLE scratch (k INT)");
  ASSERT_TRUE(acquire_lock(*first, "vow.test.pool", 0s));
  run(db(first), "USE mysql");
  pool->recycle(std::move(first));
  const Server::Lease second = pool->connections().acquire_for_action();
  EXPECT_EQ(number_of(db(second)), id);
  EXPECT_EQ(run(db(second), "SELECT COALESCE(@mine, 'none')")[0][0], "none");
  EXPECT_TRUE(run(db(second), "SHOW VARIABLES WHERE value = 'SERIALIZABLE'").empty());
  EXPECT_EQ(run(db(second), "SELECT @@autocommit")[0][0], "0");
  EXPECT_EQ(run(db(second), "SELECT DATABASE()")[0][0], database_.connection_params().database);
  EXPECT_NE(try_run(db(second), "SELECT * FROM scratch"), 0u);
  EXPECT_EQ(lock_holder(*second, "vow.test.pool"), "");
  EXPECT_EQ(run(db(second), "SELECT @@innodb_lock_wait_timeout")[0][0], "2");
}

// Settings made by the application's connect function. All differ from the server's defaults.
constexpr const char* set_up =
    "SET SESSION time_zone='+09:00',sql_mode='ANSI_QUOTES',group_concat_max_len=4321,foreign_key_checks=0,"
    "character_set_client='latin1',innodb_lock_wait_timeout=77";
constexpr const char* settings_query =
    "SELECT CONCAT_WS(' "
    "',@@time_zone,@@sql_mode,@@group_concat_max_len,0+@@foreign_key_checks,@@character_set_client)";
constexpr const char* expected_settings = "+09:00 ANSI_QUOTES 4321 0 latin1";

TEST_F(Connections, KeepInitialSettings) {
  const connect_function connect = [&] {
    MYSQL* const created = connect_to(database_.connection_params())();
    run(created, set_up);
    return created;
  };
  const auto pool =
      std::make_unique<Server>(adapt(connect), options{.reset_session = true, .ignored_findings = {}});
  std::set<std::string> sessions;
  for (int i = 0; i < 2; ++i) {
    Server::Lease conn = pool->connections().acquire_for_action();
    sessions.insert(number_of(db(conn)));
    EXPECT_EQ(run(db(conn), settings_query)[0][0], expected_settings);
    EXPECT_EQ(run(db(conn), "SELECT @@autocommit, @@innodb_lock_wait_timeout")[0],
              (std::vector<std::string>{"0", "2"}));
    run(db(conn), "SET SESSION time_zone='SYSTEM',sql_mode='',group_concat_max_len=9999");
    pool->recycle(std::move(conn));
  }
  EXPECT_EQ(sessions.size(), 1u) << "the test requires session reuse";
}

TEST_F(Connections, BorrowedAreReturnedUnchanged) {
  const std::unique_ptr<MYSQL, void (*)(MYSQL*)> one(connect_to(database_.connection_params())(),
                                                     ::mysql_close);
  run(one.get(), set_up);
  bool is_taken = false;
  const connect_function take = [&] {
    EXPECT_FALSE(std::exchange(is_taken, true));
    return std::shared_ptr<MYSQL>(one.get(), [&](MYSQL*) { is_taken = false; });
  };
  Server conn(adapt(take), {.max_connections = 1,
                            .keep_connections = false,
                            .ignored_findings = {},
                            .phase_two_connect = adapt(connect_to(database_.connection_params()))});
  for (const bool commits : {true, false}) {
    const auto branch =
        conn.begin({.id = new_preparation(), .deadline = std::chrono::steady_clock::now() + 10s});
    run(db(*branch), "UPDATE accounts SET cents = cents + 1 WHERE id = 1");
    if (commits) {
      ASSERT_EQ(branch->prepare(), prepare_result::prepared);
      branch->commit();
    } else {
      branch->rollback();
    }
    ASSERT_FALSE(is_taken);
    EXPECT_EQ(run(one.get(), settings_query)[0][0], expected_settings);
    EXPECT_EQ(run(one.get(), "SELECT @@autocommit, @@innodb_lock_wait_timeout")[0],
              (std::vector<std::string>{"1", "77"}));
  }
  EXPECT_EQ(database_.cents(1), "101");
  EXPECT_TRUE(conn.list_prepared().empty());
  EXPECT_EQ(run(one.get(), settings_query)[0][0], expected_settings) << "recovery closed the connection";
  {
    const Server::Lease abandoned = conn.connections().acquire_for_action();
  }
  EXPECT_FALSE(is_taken);
  EXPECT_NE(::mysql_ping(one.get()), 0) << "a session in an unknown state was returned to the pool";
}

TEST_F(Connections, BorrowingRequiresOwnConnectionsForPhaseTwo) {
  const error cause =
      error_of([&] { (void)database_.open_adapter({.keep_connections = false, .ignored_findings = {}}); });
  EXPECT_THAT(cause.remedy(), HasSubstr("phase_two_connect"));
}

TEST_F(Connections, AreClosedUnlessReleased) {
  {
    const Server::Lease dropped = database_.adapter().connections().acquire_for_action();
  }
  EXPECT_EQ(database_.adapter().connections().work_pool().idle(), 0u);
  EXPECT_EQ(database_.adapter().connections().work_pool().leased(), 0u);
}

TEST_F(Connections, DropOpenTransactionsAndUnfetchedRows) {
  const auto unread = database_.begin_payment(new_preparation());
  ASSERT_EQ(::mysql_query(db(*unread), "SELECT * FROM accounts"), 0);
  unread->rollback();

  const auto next = database_.work(new_preparation());
  EXPECT_EQ(run(db(*next), "SELECT cents FROM accounts WHERE id = 1 FOR UPDATE")[0][0], "100");
}

TEST_F(Connections, AreReplacedIfDeadWhileIdle) {
  Server::Lease first = database_.adapter().connections().acquire_for_action();
  MYSQL* const handle = db(first);
  first.release();
  ASSERT_EQ(database_.adapter().connections().work_pool().idle(), 1u);
  const std::string dead = kill(handle);
  const auto second = database_.work(new_preparation());
  EXPECT_NE(number_of(db(*second)), dead);
}

TEST_F(Connections, StayPinnedWhilePrepared) {
  if (!prepared_stays_attached()) GTEST_SKIP();
  const auto prepared = database_.prepared_payment(new_preparation());
  EXPECT_EQ(database_.adapter().connections().work_pool().leased(), 1u);
  EXPECT_EQ(database_.adapter().connections().work_pool().idle(), 0u);
  prepared->commit();
  EXPECT_EQ(database_.adapter().connections().work_pool().leased(), 0u);
  EXPECT_EQ(database_.adapter().connections().work_pool().idle(), 1u);
}

TEST_F(Connections, AreBounded) {
  const auto pool =
      database_.open_adapter({.max_connections = 1, .pool_timeout = 20s, .ignored_findings = {}});
  Server::Lease only = pool->connections().acquire_for_action();
  std::thread waiting(
      [&] { EXPECT_EQ(run(db(pool->connections().acquire_for_action()), "SELECT 1")[0][0], "1"); });
  only.release();
  waiting.join();
  const auto short_timeout =
      database_.open_adapter({.max_connections = 1, .pool_timeout = 1ms, .ignored_findings = {}});
  const Server::Lease taken = short_timeout->connections().acquire_for_action();
  const error cause = error_of([&] { (void)short_timeout->connections().acquire_for_action(); });
  EXPECT_EQ(cause.code(), "VOW-5210");
  EXPECT_TRUE(cause.retryable());
}

TEST_F(Connections, FailedConnectFreesSlot) {
  parameters nowhere = database_.connection_params();
  nowhere.socket += ".none";
  const auto pool = std::make_unique<Server>(adapt(connect_to(nowhere)),
                                             options{.max_connections = 1, .ignored_findings = {}});
  for (int i = 0; i < 3; ++i) {
    const error cause = error_of([&] { (void)pool->connections().acquire_for_action(); });
    EXPECT_EQ(cause.code(), "VOW-5230");
    EXPECT_THAT(cause.what(), HasSubstr(nowhere.socket));
  }
  EXPECT_EQ(pool->connections().work_pool().leased(), 0u);
}

TEST_F(Connections, IgnoreReconnectOption) {
  const connect_function reconnecting = [&] {
    MYSQL* const handle = connect_to(database_.connection_params())();
    const char conn = 1;
    ::mysql_options(handle, MYSQL_OPT_RECONNECT, &conn);
    return handle;
  };
  const auto pool = std::make_unique<Server>(adapt(reconnecting), options{.ignored_findings = {}});
  const Server::Lease plain = pool->connections().acquire_for_action();
  (void)kill(db(plain));
  EXPECT_EQ(error_of([&] { run(db(plain), "SELECT 1"); }).code(), "VOW-5230");
  const auto started = begin(pool, new_preparation());
  run(db(*started), "UPDATE accounts SET cents = 1 WHERE id = 1");
  (void)kill(db(*started));
  EXPECT_EQ(error_of([&] { run(db(*started), "UPDATE accounts SET cents = 2 WHERE id = 2"); }).code(),
            "VOW-5230");
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(database_.cents(2), "100");
}

TEST_F(Connections, CannotVoteAfterReset) {
  const auto branch = database_.begin_payment(new_preparation());
  ASSERT_EQ(::mysql_reset_connection(db(*branch)), 0);
  run(db(*branch), "UPDATE accounts SET cents = 55 WHERE id = 2");  // autocommitted outside the branch
  const error cause = error_of([&] { (void)branch->prepare(); });
  EXPECT_EQ(cause.code(), "VOW-5238");
  EXPECT_TRUE(database_.sql("SELECT * FROM vow_xa").empty())
      << "the marker would be false evidence of a commit";
  EXPECT_EQ(database_.adapter().connections().work_pool().idle(), 0u);
}

}  // namespace
}  // namespace vow::mysql
