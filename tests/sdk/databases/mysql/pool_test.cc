// Tests that pooled connections are reset, alive and bounded, and never reconnect silently.
#include <functional>
#include <set>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::Le;

class Connections : public OnSharedServer {
 protected:
  [[nodiscard]] static std::string number_of(MYSQL* on) { return run(on, "SELECT CONNECTION_ID()")[0][0]; }
  [[nodiscard]] std::string kill(MYSQL* session_of) const {
    const std::string id = std::to_string(::mysql_thread_id(session_of));
    database_.sql("KILL " + id);
    EXPECT_TRUE(eventually([&] {
      return database_.sql("SELECT id FROM information_schema.processlist WHERE id = " + id).empty();
    }));
    return id;
  }

  using way = std::function<server::lease(server::instant deadline)>;
  // Returns the ways to acquire a session: without a lock, with a free lock, and with a lock held elsewhere.
  [[nodiscard]] std::vector<way> ways_to_take(server& from) const {
    const auto other = std::make_shared<session>(database_.connect());
    EXPECT_TRUE(take_lock(*other, "vow.test.taken", 0s));
    return {[&from](server::instant deadline) { return from.take(deadline); },
            [&from](server::instant deadline) {
              bool has_lock = false;
              return from.take_with_lock("vow.test.free", deadline, has_lock);
            },
            [&from, other](server::instant deadline) {
              bool has_lock = false;
              return from.take_with_lock("vow.test.taken", deadline, has_lock);
            }};
  }
};

TEST_F(Connections, AreResetBeforeReuse) {
  server::lease first = database_.served().take();
  const std::string id = number_of(db(first));
  run(db(first), "SET @mine = 1, SESSION autocommit = 0");
  run(db(first), "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE");
  run(db(first), "CREATE TEMPORARY TABLE scratch (k INT)");
  ASSERT_TRUE(take_lock(*first, "vow.test.pool", 0s));
  give_back(std::move(first));
  const server::lease second = database_.served().take();
  EXPECT_EQ(number_of(db(second)), id);
  EXPECT_EQ(run(db(second), "SELECT COALESCE(@mine, 'none')")[0][0], "none");
  EXPECT_TRUE(run(db(second), "SHOW VARIABLES WHERE value = 'SERIALIZABLE'").empty());
  EXPECT_EQ(run(db(second), "SELECT @@autocommit")[0][0], "1");
  EXPECT_NE(try_run(db(second), "SELECT * FROM scratch"), 0u);
  EXPECT_EQ(lock_holder(*second, "vow.test.pool"), "");
  EXPECT_EQ(run(db(second), "SELECT @@innodb_lock_wait_timeout")[0][0], "2");
}

// Settings made by the application's connect function. All differ from the server's defaults.
constexpr const char* set_up =
    "SET SESSION time_zone='+09:00',sql_mode='ANSI_QUOTES',group_concat_max_len=4321,foreign_key_checks=0,"
    "character_set_client='latin1',innodb_lock_wait_timeout=77,autocommit=0";
constexpr const char* what_is_set =
    "SELECT CONCAT_WS(' "
    "',@@time_zone,@@sql_mode,@@group_concat_max_len,0+@@foreign_key_checks,@@character_set_client)";
constexpr const char* as_set_up = "+09:00 ANSI_QUOTES 4321 0 latin1";

TEST_F(Connections, KeepInitialSettings) {
  const connector connect = [&] {
    MYSQL* const made = connect_to(database_.where())();
    run(made, set_up);
    return made;
  };
  const auto pool = std::make_unique<server>(connections(connect), options{.accept = {}});
  std::set<std::string> sessions;
  for (const way& take : ways_to_take(*pool)) {
    for (int i = 0; i < 2; ++i) {
      server::lease on = take(server::instant::max());
      sessions.insert(number_of(db(on)));
      EXPECT_EQ(run(db(on), what_is_set)[0][0], as_set_up);
      EXPECT_EQ(run(db(on), "SELECT @@autocommit, @@innodb_lock_wait_timeout")[0],
                (std::vector<std::string>{"1", "2"}));
      run(db(on), "SET SESSION time_zone='SYSTEM',sql_mode='',group_concat_max_len=9999");
      give_back(std::move(on));
    }
  }
  EXPECT_EQ(sessions.size(), 1u) << "the test requires session reuse";
}

TEST_F(Connections, BorrowedAreReturnedUnchanged) {
  const std::unique_ptr<MYSQL, void (*)(MYSQL*)> one(connect_to(database_.where())(), ::mysql_close);
  run(one.get(), set_up);
  bool is_taken = false;
  const connector take = [&] {
    EXPECT_FALSE(std::exchange(is_taken, true));
    return std::shared_ptr<MYSQL>(one.get(), [&](MYSQL*) { is_taken = false; });
  };
  server on(connections(take), {.connections_max = 1, .keep_connections = false, .accept = {}});
  for (const bool commits : {true, false}) {
    const auto branch =
        on.begin({.as = new_preparation(), .deadline = std::chrono::steady_clock::now() + 10s});
    run(db(*branch), "SET SESSION time_zone='SYSTEM'");
    run(db(*branch), "UPDATE accounts SET cents = cents + 1 WHERE id = 1");
    if (commits) {
      ASSERT_EQ(branch->prepare(), ballot::prepared);
      branch->commit();
    } else {
      branch->rollback();
    }
    ASSERT_FALSE(is_taken);
    EXPECT_EQ(run(one.get(), what_is_set)[0][0], as_set_up);
    EXPECT_EQ(run(one.get(), "SELECT @@autocommit, @@innodb_lock_wait_timeout")[0],
              (std::vector<std::string>{"0", "77"}));
  }
  EXPECT_EQ(database_.cents(1), "101");
  EXPECT_TRUE(on.list_prepared().empty());
  EXPECT_EQ(run(one.get(), what_is_set)[0][0], as_set_up) << "recovery closed the connection";
  { const server::lease left_alone = on.take(); }
  EXPECT_FALSE(is_taken);
  EXPECT_NE(::mysql_ping(one.get()), 0) << "a session in an unknown state was returned to the pool";
}

TEST_F(Connections, CapLockTimeoutAtDeadline) {
  const auto pool = database_.serve({.lock_wait = 100s, .accept = {}});
  for (const way& take : ways_to_take(*pool)) {
    std::set<std::string> sessions;
    // Returns the lock timeouts, in seconds, of a new or reused session.
    const auto longest_waits = [&](server::instant deadline) {
      server::lease on = take(deadline);
      sessions.insert(number_of(db(on)));
      const auto waits = run(db(on), "SELECT @@innodb_lock_wait_timeout, @@lock_wait_timeout")[0];
      give_back(std::move(on));
      return std::vector{std::stoi(waits[0]), std::stoi(waits[1])};
    };
    EXPECT_THAT(longest_waits(server::instant::max()), Each(100));
    EXPECT_THAT(longest_waits(std::chrono::steady_clock::now() + 30s), Each(Le(30)));
    EXPECT_THAT(longest_waits(server::instant::max()), Each(100));
    EXPECT_EQ(sessions.size(), 1u) << "the test requires session reuse";
  }
}

TEST_F(Connections, AreDiscardedAfterDatabaseChange) {
  for (const way& take : ways_to_take(database_.served())) {
    server::lease strayed = take(server::instant::max());
    const std::string id = number_of(db(strayed));
    run(db(strayed), "USE mysql");
    give_back(std::move(strayed));
    const server::lease next = take(server::instant::max());
    EXPECT_NE(number_of(db(next)), id);
    EXPECT_EQ(run(db(next), "SELECT DATABASE()")[0][0], database_.where().database);
    EXPECT_EQ(database_.served().idle(), 0u);
  }
}

TEST_F(Connections, AreUsableWithOrWithoutLock) {
  const auto take = [&](bool& has_lock) {
    return database_.served().take_with_lock("vow.test.pool", server::instant::max(), has_lock);
  };
  // The first round uses new sessions, the second reuses them.
  for (int round = 0; round < 2; ++round) {
    bool first_has_it = false;
    bool second_has_it = true;
    server::lease first = take(first_has_it);
    server::lease second = take(second_has_it);
    EXPECT_TRUE(first_has_it);
    EXPECT_FALSE(second_has_it);
    EXPECT_EQ(lock_holder(*second, "vow.test.pool"), number_of(db(first)));
    EXPECT_EQ(run(db(second), "SELECT @@wait_timeout")[0][0], "300");
    give_back(std::move(first));
    give_back(std::move(second));
    EXPECT_EQ(database_.served().idle(), 2u);
  }
}

TEST_F(Connections, AreClosedUnlessReleased) {
  { const server::lease dropped = database_.served().take(); }
  EXPECT_EQ(database_.served().idle(), 0u);
  EXPECT_EQ(database_.served().lent(), 0u);
}

TEST_F(Connections, DropOpenTransactionsAndUnfetchedRows) {
  server::lease open = database_.served().take();
  run(db(open), "BEGIN");
  run(db(open), "UPDATE accounts SET cents = 0");
  give_back(std::move(open));
  EXPECT_EQ(database_.sql("SELECT cents FROM accounts WHERE id = 1 FOR UPDATE")[0][0], "100");
  server::lease unread = database_.served().take();
  ASSERT_EQ(::mysql_query(db(unread), "SELECT * FROM accounts"), 0);
  give_back(std::move(unread));
  const server::lease next = database_.served().take();
  EXPECT_EQ(run(db(next), "SELECT 7")[0][0], "7");
}

TEST_F(Connections, AreReplacedIfDeadWhileIdle) {
  server::lease first = database_.served().take();
  MYSQL* const handle = db(first);
  give_back(std::move(first));
  ASSERT_EQ(database_.served().idle(), 1u);
  const std::string dead = kill(handle);
  const server::lease second = database_.served().take();
  EXPECT_NE(number_of(db(second)), dead);
}

TEST_F(Connections, StayPinnedWhilePrepared) {
  if (!sessions_keep_what_is_prepared()) GTEST_SKIP();
  const auto prepared = database_.prepared_payment(new_preparation());
  EXPECT_EQ(database_.served().lent(), 1u);
  EXPECT_EQ(database_.served().idle(), 0u);
  prepared->commit();
  EXPECT_EQ(database_.served().lent(), 0u);
  EXPECT_EQ(database_.served().idle(), 1u);
}

TEST_F(Connections, AreBounded) {
  const auto pool = database_.serve({.connections_max = 1, .connection_wait = 20s, .accept = {}});
  server::lease only = pool->take();
  std::thread waiting([&] { EXPECT_EQ(run(db(pool->take()), "SELECT 1")[0][0], "1"); });
  give_back(std::move(only));
  waiting.join();
  const auto hasty = database_.serve({.connections_max = 1, .connection_wait = 1ms, .accept = {}});
  const server::lease taken = hasty->take();
  const error why = error_of([&] { (void)hasty->take(); });
  EXPECT_EQ(why.code(), "VOW-5235");
  EXPECT_TRUE(why.retryable());
}

TEST_F(Connections, FailedConnectFreesSlot) {
  parameters nowhere = database_.where();
  nowhere.socket += ".none";
  const auto pool =
      std::make_unique<server>(connections(connect_to(nowhere)), options{.connections_max = 1, .accept = {}});
  for (int i = 0; i < 3; ++i) {
    const error why = error_of([&] { (void)pool->take(); });
    EXPECT_EQ(why.code(), "VOW-5230");
    EXPECT_THAT(why.what(), HasSubstr(nowhere.socket));
  }
  EXPECT_EQ(pool->lent(), 0u);
}

TEST_F(Connections, IgnoreReconnectOption) {
  const connector careless = [&] {
    MYSQL* const handle = connect_to(database_.where())();
    const char on = 1;
    ::mysql_options(handle, MYSQL_OPT_RECONNECT, &on);
    return handle;
  };
  const auto pool = std::make_unique<server>(connections(careless), options{.accept = {}});
  const server::lease plain = pool->take();
  (void)kill(db(plain));
  EXPECT_EQ(error_of([&] { run(db(plain), "SELECT 1"); }).code(), "VOW-5230");
  const auto begun = begin(pool, new_preparation());
  run(db(*begun), "UPDATE accounts SET cents = 1 WHERE id = 1");
  (void)kill(db(*begun));
  EXPECT_EQ(error_of([&] { run(db(*begun), "UPDATE accounts SET cents = 2 WHERE id = 2"); }).code(),
            "VOW-5230");
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(database_.cents(2), "100");
}

TEST_F(Connections, CannotVoteAfterReset) {
  const auto branch = database_.paid(new_preparation());
  ASSERT_EQ(::mysql_reset_connection(db(*branch)), 0);
  run(db(*branch), "UPDATE accounts SET cents = 55 WHERE id = 2");  // autocommitted outside the branch
  const error why = error_of([&] { (void)branch->prepare(); });
  EXPECT_EQ(why.code(), "VOW-5238");
  EXPECT_EQ(database_.served().idle(), 0u);
}

}  // namespace
}  // namespace vow::mysql
